package inputtest

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Package is the source of a package, for inputs that are read by code instead of declared in a
// type.
type Package struct {
	t     testing.TB
	fset  *token.FileSet
	files []*ast.File
	types *types.Package
	info  types.Info
	funcs map[types.Object]*ast.FuncDecl
}

// Load reads the package in a folder, without its tests and without what it imports.
func Load(t testing.TB, dir string) *Package {
	t.Helper()
	p := &Package{t: t, fset: token.NewFileSet(), funcs: map[types.Object]*ast.FuncDecl{}}
	p.info.Defs = map[*ast.Ident]types.Object{}
	p.info.Uses = map[*ast.Ident]types.Object{}
	names, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(p.fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, file)
	}
	// Imports fail, and the package's own names are resolved all the same.
	lenient := types.Config{Error: func(error) {}}
	p.types, _ = lenient.Check(dir, p.fset, p.files, &p.info)
	for _, file := range p.files {
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok {
				p.funcs[p.info.Defs[f.Name]] = f
			}
		}
	}
	return p
}

// Names returns the package's declarations whose names have a suffix.
func (p *Package) Names(suffix string) []string {
	return slices.DeleteFunc(p.types.Scope().Names(), func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

// Elements returns the constants in the list, or the keys of the map, that a variable is set to.
func (p *Package) Elements(variable string) (all []string) {
	p.t.Helper()
	for name, object := range p.info.Defs {
		if _, isVariable := object.(*types.Var); isVariable && name.Name == variable {
			all = append(all, p.values(name)...)
		}
	}
	if len(all) == 0 {
		p.t.Fatalf("package %s has no variable %s with constants", p.types.Name(), variable)
	}
	slices.Sort(all)
	return all
}

// Reader says how a package reads its inputs. The first argument of a read names the input.
type Reader struct {
	// Type is that of the package whose methods are reads if their first parameter is called name.
	Type string
	// Methods are those of other packages that are reads, such as Get.
	Methods []string
	// Handler is the results of the functions that each handle a kind of request, such as
	// "plan, error". What a helper reads is an input of every handler that uses the helper.
	Handler string
}

// Reads lists the inputs as "FUNCTION NAME". The function is a handler, or else the one that reads.
func (p *Package) Reads(r Reader) []string {
	found, reached := map[string]bool{}, map[types.Object]bool{}
	list := func(f *ast.FuncDecl, helpers map[types.Object]bool) {
		w := walk{p, r, found, helpers}
		w.visit(f.Name.Name+" ", f)
	}
	for _, f := range p.funcs {
		if r.handles(f) {
			helpers := map[types.Object]bool{}
			list(f, helpers)
			maps.Copy(reached, helpers)
		}
	}
	for object, f := range p.funcs {
		if !r.handles(f) && !r.reads(f) && !reached[object] {
			list(f, nil)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

func (r Reader) handles(f *ast.FuncDecl) bool {
	if f.Type.Results == nil {
		return false
	}
	var results []string
	for _, result := range f.Type.Results.List {
		results = append(results, types.ExprString(result.Type))
	}
	return strings.Join(results, ", ") == r.Handler
}

func (r Reader) reads(f *ast.FuncDecl) bool {
	parameters := f.Type.Params.List
	return f.Recv != nil && types.ExprString(f.Recv.List[0].Type) == "*"+r.Type &&
		len(parameters) > 0 && parameters[0].Names[0].Name == "name"
}

// walk finds the reads of a function, and those of its helpers unless helpers is nil.
type walk struct {
	*Package
	reader  Reader
	found   map[string]bool
	helpers map[types.Object]bool
}

func (w walk) visit(prefix string, root ast.Node) {
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			return !w.read(prefix, n)
		case *ast.Ident:
			object := w.info.Uses[n]
			f := w.funcs[object]
			if f != nil && w.helpers != nil && !w.helpers[object] && !w.reader.handles(f) && !w.reader.reads(f) {
				w.helpers[object] = true
				w.visit(prefix, f)
			}
		}
		return true
	})
}

// read notes the input of a call, and reports whether the call is a read.
func (w walk) read(prefix string, call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 {
		return false
	}
	own := w.funcs[w.info.Uses[method.Sel]]
	if own != nil && !w.reader.reads(own) || own == nil && !slices.Contains(w.reader.Methods, method.Sel.Name) {
		return false
	}
	names := w.values(call.Args[0])
	if len(names) == 0 { // a name that is worked out still needs a case
		names = []string{types.ExprString(call.Args[0])}
	}
	w.visit(prefix, method.X)
	for _, name := range names {
		w.found[prefix+name] = true
		for _, argument := range call.Args[1:] {
			if inner, ok := argument.(*ast.FuncLit); ok { // it reads the input's members
				w.visit(prefix+name+".", inner)
			} else {
				w.visit(prefix, argument)
			}
		}
	}
	return true
}

// values returns the constants that an expression is or lists. Constants that are no text have
// their names, and a variable stands for all that it is set to.
func (p *Package) values(e ast.Expr) (all []string) {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			return []string{constant.StringVal(constant.MakeFromLiteral(e.Value, e.Kind, 0))}
		}
	case *ast.KeyValueExpr:
		return p.values(e.Key)
	case *ast.CompositeLit:
		for _, element := range e.Elts {
			all = append(all, p.values(element)...)
		}
	case *ast.Ident:
		switch object := p.info.ObjectOf(e).(type) {
		case *types.Const:
			if object.Val().Kind() == constant.String {
				return []string{constant.StringVal(object.Val())}
			}
			return []string{e.Name}
		case *types.Var:
			for _, value := range p.assigned(object) {
				all = append(all, p.values(value)...)
			}
		}
	}
	return all
}

// assigned returns the expressions that a variable is set to, or ranges over.
func (p *Package) assigned(variable types.Object) (all []ast.Expr) {
	note := func(target ast.Expr, values []ast.Expr, i int) {
		if name, ok := target.(*ast.Ident); ok && p.info.ObjectOf(name) == variable && i < len(values) {
			all = append(all, values[i])
		}
	}
	for _, file := range p.files {
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.AssignStmt:
				for i, target := range n.Lhs {
					note(target, n.Rhs, i)
				}
			case *ast.ValueSpec:
				for i, target := range n.Names {
					note(target, n.Values, i)
				}
			case *ast.RangeStmt:
				note(n.Value, []ast.Expr{n.X}, 0)
			}
		}
	}
	return all
}
