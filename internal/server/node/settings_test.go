package node_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// settingsElsewhere returns the settings that have no case, by the test that shows their effect or
// by what a case needs.
func settingsElsewhere(t *testing.T) map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(string(readFile(t, "testdata/settings-elsewhere.txt"))) {
		if place, names, found := strings.Cut(line, ": "); found && line[0] != '#' {
			all[place] = append(all[place], strings.Fields(names)...)
		}
	}
	return all
}

// TestSettings demands that each setting of the configuration file changes what a node does.
func TestSettings(t *testing.T) {
	testutil.NotQuick(t)
	settings := inputtest.Members(reflect.TypeFor[config.File](), "hcl")
	for _, names := range settingsElsewhere(t) {
		for _, name := range names {
			i := slices.Index(settings, name)
			if i < 0 {
				t.Fatalf("%s is listed twice, or is no setting", name)
			}
			settings = slices.Delete(settings, i, i+1)
		}
	}
	lab, results := newSettingsLab(t), map[string]string{}
	inputtest.Matters(t, "testdata/settings.txt", settings, func(trial inputtest.Trial) string {
		if _, again := results[trial.Text]; !again {
			t.Run(trial.Input, func(t *testing.T) { results[trial.Text] = lab.run(t, trial) })
		}
		return results[trial.Text]
	})
}

// TestSettingsShownElsewhere: the tests that are named exist, and mention their settings.
func TestSettingsShownElsewhere(t *testing.T) {
	t.Parallel()
	folders := map[string]map[string]string{}
	for place, names := range settingsElsewhere(t) {
		words := strings.Fields(place)
		if words[0] == "needs" {
			continue
		}
		if folders[words[0]] == nil {
			folders[words[0]] = testDeclarations(t, filepath.Join("../../..", words[0]))
		}
		declared := folders[words[0]]
		source := declared[words[1]]
		for _, helper := range words[2:] {
			if !strings.Contains(source, helper) {
				t.Errorf("%s: the test does not exist, or does not use %s", place, helper)
			}
			source = declared[helper]
		}
		for _, name := range names {
			field := fieldOf(name)
			setting, _, _ := strings.Cut(field.Tag.Get("hcl"), ",")
			parsed := strings.TrimSuffix(field.Name, "Text") // such as Retention, of RetentionText
			if !regexp.MustCompile(`\b` + setting + ` += |\b` + parsed + `(Text)?\b`).MatchString(source) {
				t.Errorf("%s does not exist, or mentions neither %s nor its field %s", place, name, field.Name)
			}
		}
	}
}

// fieldOf returns the field of a setting such as "hsm.seal.key".
func fieldOf(setting string) (field reflect.StructField) {
	block := reflect.TypeFor[config.File]()
	for name := range strings.SplitSeq(setting, ".") {
		for block.Kind() != reflect.Struct {
			block = block.Elem()
		}
		for f := range block.Fields() {
			if strings.HasPrefix(f.Tag.Get("hcl")+",", name+",") {
				field = f
			}
		}
		block = field.Type
	}
	return field
}

// testDeclarations returns the source of the functions and values in a folder's tests, by name.
func testDeclarations(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	for _, name := range testutil.Must(filepath.Glob(dir + "/*_test.go"))(t) {
		text := readFile(t, name)
		file := testutil.Must(parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution))(t)
		ast.Inspect(file, func(n ast.Node) bool {
			var declared *ast.Ident
			switch n := n.(type) {
			case *ast.FuncDecl:
				declared = n.Name
			case *ast.ValueSpec:
				declared = n.Names[0]
			default:
				return true
			}
			all[declared.Name] += string(text[n.Pos()-file.FileStart : n.End()-file.FileStart])
			return false
		})
	}
	return all
}
