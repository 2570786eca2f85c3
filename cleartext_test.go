package trent_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	cleartextPage = "docs/reference/cleartext.md"
	noFinding     = "–"
)

var (
	// ciphers are the packages that compute with keys. A new one of these families counts by itself.
	ciphers = regexp.MustCompile(`^(crypto/|golang\.org/x/crypto/|filippo\.io/|` +
		`github\.com/(cloudflare/circl|decred/|google/go-tpm|miekg/pkcs11|trentkms/trent/hsm/(kwp|internal/)))`)
	keyless = regexp.MustCompile(`^crypto/(elliptic|fips140|md5|rand|sha\d+|subtle|tls|x509|x509/pkix)$`)

	// secretTypes are the types that hold a secret, and the functions that make one.
	secretTypes = []string{
		"shape.Secret", "shape.NewSecret", "sigv4.Credentials", "transport.Credentials", "transport.JoinToken",
		"transport.ParseJoinToken", "pkcs8.Key", "recovery.Key", "recovery.Domain", "shares.Share", "seal.PIN",
		"pkcs11.PINFunc", "podsecrets.Secret", "clientenv.Env", "crypto.Signer", "crypto.Decrypter", "tls.Certificate",
	}
	// secretNames are fields and functions that lead to a secret, whatever type has them.
	secretNames = regexp.MustCompile(`^(Plaintext|SecretAccessKey|SessionToken|Wipe)$|PrivateKey$|X509KeyPair$`)

	tableRow = regexp.MustCompile("(?m)^\\| (`.+?`) \\| (.+?) \\| .+ \\|$")
)

// TestCleartextPage compares the auditors' page with the source. It reads names and checks no
// types, which would compile the tree: the page says what that misses.
func TestCleartextPage(t *testing.T) {
	page, err := os.ReadFile(cleartextPage)
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]string{}
	for _, row := range tableRow.FindAllStringSubmatch(string(page), -1) {
		for name := range strings.SplitSeq(strings.ReplaceAll(row[1], "`", ""), ", ") {
			if listed[name] != "" {
				t.Errorf("%s has two rows for %s", cleartextPage, name)
			}
			listed[name] = row[2]
		}
	}
	sources := productSources(t)
	fields := secretFields(sources)
	for name, files := range sources {
		found, evidence := cleartextUses(files, fields)
		if listed[name] != found && (listed[name] != "" || found != noFinding) {
			t.Errorf("%s has %q for %s, want %q: the package uses %v. Say in its row what it sees, or remove the row",
				cleartextPage, listed[name], name, found, evidence)
		}
		delete(listed, name)
	}
	for name := range listed {
		t.Errorf("%s lists %s, which is no package of the product", cleartextPage, name)
	}
}

func TestCleartextUses(t *testing.T) {
	for source, want := range map[string]string{
		`import c "crypto/aes"`:                                   "cipher",
		`import "golang.org/x/crypto/chacha20"`:                   "cipher",
		`import "crypto/sha256"; var b = out.Blob.Bytes()`:        noFinding,
		`import s "trent/region/shape"; var b = s.NewSecret(nil)`: "secret",
		`var b = out.Value.Bytes()`:                               "secret",
		`import "crypto/hmac"; var s = given.SecretAccessKey`:     "cipher, secret",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; "+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := cleartextUses([]*ast.File{file}, map[string]bool{"Value": true}); got != want {
			t.Errorf("cleartextUses(%s) = %q, want %q", source, got, want)
		}
	}
}

// productSources parses the packages that a release consists of, for all platforms and build tags.
func productSources(t *testing.T) map[string][]*ast.File {
	t.Helper()
	sources := map[string][]*ast.File{}
	all := packages(t)
	for _, p := range all {
		if isTestHelper(p.name, all) {
			continue
		}
		names, err := filepath.Glob(p.name + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			sources[p.name] = append(sources[p.name], file)
		}
	}
	return sources
}

// isTestHelper does not go by the name alone: region/attest ends in "test" too.
func isTestHelper(name string, all []goPackage) bool {
	inProduct := slices.ContainsFunc(all, func(p goPackage) bool {
		return !strings.HasSuffix(p.name, "test") && slices.Contains(p.ours(), name)
	})
	return within(name, "internal/testing", "hsm/hsmtest") || strings.HasSuffix(name, "test") && !inProduct
}

// secretFields returns the names of the fields of type shape.Secret. A package can open those
// without naming the type.
func secretFields(sources map[string][]*ast.File) map[string]bool {
	fields := map[string]bool{}
	for _, files := range sources {
		for _, file := range files {
			for node := range ast.Preorder(file) {
				if field, ok := node.(*ast.Field); ok && qualified(file, field.Type) == "shape.Secret" {
					for _, name := range field.Names {
						fields[name.Name] = name.IsExported()
					}
				}
			}
		}
	}
	return fields
}

// cleartextUses returns what the page's second column must say of a package, and why.
func cleartextUses(files []*ast.File, fields map[string]bool) (column string, evidence []string) {
	var imports, secrets []string
	for _, file := range files {
		for _, spec := range file.Imports {
			if path := strings.Trim(spec.Path.Value, `"`); ciphers.MatchString(path) && !keyless.MatchString(path) {
				imports = append(imports, path)
			}
		}
		for node := range ast.Preorder(file) {
			if own, ok := node.(*ast.TypeSpec); ok && slices.Contains(secretTypes, file.Name.Name+"."+own.Name.Name) {
				secrets = append(secrets, own.Name.Name)
			}
			selector, ok := node.(*ast.SelectorExpr)
			if !ok {
				continue
			}
			field, ofField := selector.X.(*ast.SelectorExpr)
			switch name := selector.Sel.Name; {
			case slices.Contains(secretTypes, qualified(file, selector)):
				secrets = append(secrets, qualified(file, selector))
			case secretNames.MatchString(name):
				secrets = append(secrets, name)
			case name == "Bytes" && ofField && fields[field.Sel.Name]:
				secrets = append(secrets, field.Sel.Name+".Bytes")
			}
		}
	}
	evidence = slices.Compact(slices.Sorted(slices.Values(slices.Concat(imports, secrets))))
	switch {
	case imports != nil && secrets != nil:
		return "cipher, secret", evidence
	case imports != nil:
		return "cipher", evidence
	case secrets != nil:
		return "secret", evidence
	}
	return noFinding, nil
}

// qualified returns "package.Name" for a name of another package, however the file imports it.
func qualified(file *ast.File, e ast.Expr) string {
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	local, ok := selector.X.(*ast.Ident)
	if !ok {
		return ""
	}
	for _, spec := range file.Imports {
		name := filepath.Base(strings.Trim(spec.Path.Value, `"`))
		if spec.Name == nil && name == local.Name || spec.Name != nil && spec.Name.Name == local.Name {
			return name + "." + selector.Sel.Name
		}
	}
	return ""
}
