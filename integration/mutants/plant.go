package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// change is a small change of behaviour at one place of the source.
type change struct {
	File   string // below the root of the repository
	Line   int
	What   string
	Source string // the line as it is
	Nth    int    // counts from 1 the changes of a file with the same What and Source; 0 if there is only one

	from, to int    // offsets
	planted  string // the replacement; %d is the change's number
}

func (c *change) String() string {
	return fmt.Sprintf("line %d of\n\t%s", c.Line, c.key())
}

// key names a change in the list of harmless ones: lines move but keep their text.
func (c *change) key() string {
	if c.Nth > 0 {
		return fmt.Sprintf("%s: %s (%d): %s", c.File, c.What, c.Nth, c.Source)
	}
	return c.File + ": " + c.What + ": " + c.Source
}

// folder is the package's path, as go's commands take it.
func (c *change) folder() string { return "./" + filepath.Dir(c.File) }

// swapped maps operators to others whose result differs in few cases.
var swapped = map[token.Token]token.Token{
	token.EQL: token.NEQ, token.NEQ: token.EQL, token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
	token.LAND: token.LOR, token.LOR: token.LAND,
}

// ties says how equal values must compare for an ordering operator to behave like its swapped one.
var ties = map[token.Token]int{token.LSS: -1, token.LEQ: 1, token.GTR: 1, token.GEQ: -1}

// No test is expected to miss these calls: they write the operator's log, or free memory.
var (
	logs       = []string{"log.", "Logger."}
	unobserved = []string{"panic(", "clear(", "Wipe(", "wipe(", "runtime.", "close("}
)

func contains(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// changesIn finds what can be changed in a file.
func changesIn(root, file string) ([]*change, error) {
	source, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		return nil, err
	}
	files := token.NewFileSet()
	tree, err := parser.ParseFile(files, file, source, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	lines := strings.Split(string(source), "\n")
	var all []*change
	text := func(n ast.Node) string {
		return string(source[files.Position(n.Pos()).Offset:files.Position(n.End()).Offset])
	}
	add := func(n ast.Node, what, planted string) {
		at := files.Position(n.Pos())
		all = append(all, &change{
			File: file, Line: at.Line, What: what, Source: strings.TrimSpace(lines[at.Line-1]), from: at.Offset, to: files.Position(n.End()).Offset, planted: planted,
		})
	}
	escaped := func(n ast.Node) string { return strings.ReplaceAll(text(n), "%", "%%") }
	without := func(list []ast.Stmt) {
		for _, n := range list {
			switch n := n.(type) {
			case *ast.ExprStmt, *ast.IncDecStmt:
			case *ast.AssignStmt:
				if n.Tok == token.DEFINE || text(n.Lhs[0]) == "_" {
					continue
				}
			default:
				continue
			}
			if !contains(text(n), logs) && !contains(text(n), unobserved) {
				add(n, "is left out", "if !mutant.Is(%[1]d) { "+escaped(n)+" }")
			}
		}
	}
	for _, d := range tree.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || f.Body == nil || f.Name.Name == "init" {
			continue
		}
		ast.Inspect(f.Body, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GenDecl:
				return n.Tok != token.CONST
			case *ast.BinaryExpr:
				other, ok := swapped[n.Op]
				if tie := ties[n.Op]; tie != 0 {
					add(n, n.Op.String()+" becomes "+other.String(), fmt.Sprintf("mutant.Compare(%%[1]d, %s, %s, %d) %s 0", escaped(n.X), escaped(n.Y), tie, n.Op))
				} else if ok {
					as := escaped(n.X) + " " + other.String() + " " + escaped(n.Y)
					add(n, n.Op.String()+" becomes "+other.String(), "(mutant.Is(%[1]d) && ("+as+") || !mutant.Is(%[1]d) && ("+escaped(n)+"))")
				}
			case *ast.IfStmt:
				if n.Else == nil && !slices.ContainsFunc(n.Body.List, func(s ast.Stmt) bool { _, call := s.(*ast.ExprStmt); return !call || !contains(text(s), logs) }) {
					return true // it only guards a line of the log
				}
				if hasEffects(n.Cond) {
					add(n.Cond, "is never so", "!mutant.Is(%[1]d) && ("+escaped(n.Cond)+")")
				} else { // only tests in which it is so reach the change
					add(n.Cond, "is never so", "("+escaped(n.Cond)+") && !mutant.Is(%[1]d)")
				}
			case *ast.BlockStmt:
				without(n.List)
			case *ast.CaseClause:
				without(n.Body)
			case *ast.CommClause:
				without(n.Body)
			}
			return true
		})
	}
	number(all)
	return all, nil
}

// hasEffects reports whether evaluating an expression may change anything.
func hasEffects(e ast.Expr) bool {
	for n := range ast.Preorder(e) {
		switch n := n.(type) {
		case *ast.CallExpr:
			if !slices.Contains([]string{"len", "cap", "errors.Is"}, types.ExprString(n.Fun)) {
				return true
			}
		case *ast.UnaryExpr:
			if n.Op == token.ARROW {
				return true
			}
		}
	}
	return false
}

// number tells apart the changes of a file that read alike, so that a reason why one is harmless excuses no other.
func number(all []*change) {
	alike := map[string][]*change{}
	for _, c := range all {
		alike[c.key()] = append(alike[c.key()], c)
	}
	for _, list := range alike {
		for i, c := range list {
			if len(list) > 1 {
				c.Nth = i + 1
			}
		}
	}
}

// overlaps reports whether two changes overlap and so cannot be planted together.
func (c *change) overlaps(o *change) bool { return c.File == o.File && c.from < o.to && o.from < c.to }

// planted returns a file with its changes from a list planted; a change's number is its place in the list, from 1 on.
func planted(root, file string, all []*change) (string, error) {
	source, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		return "", err
	}
	text := string(source)
	in := map[*change]int{}
	var here []*change
	for i, c := range all {
		if c.File == file {
			in[c] = i + 1
			here = append(here, c)
		}
	}
	slices.SortFunc(here, func(a, b *change) int { return b.from - a.from }) // from the end, so that offsets stay valid
	for _, c := range here {
		text = text[:c.from] + fmt.Sprintf(c.planted, in[c]) + text[c.to:]
	}
	files := token.NewFileSet()
	tree, err := parser.ParseFile(files, file, source, parser.PackageClauseOnly)
	if err != nil {
		return "", err
	}
	end := files.Position(tree.Name.End()).Offset // on the same line, so that lines keep their numbers
	return text[:end] + "; import \"github.com/trentkms/trent/integration/mutants/mutant\"" + text[end:], nil
}
