package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"unicode/utf8"
)

const (
	maxValues  = 2
	maxColumns = 100 // a tab counts as one
)

const (
	sideEffect  = "the head has a side effect: give it a line of its own (only := may stay)"
	manyValues  = "the statement assigns three or more values: give each a line"
	longComment = "the comment line has more than 100 columns"
)

// unbreakable matches the comment lines that cannot be wrapped: directives and a lone URL.
var unbreakable = regexp.MustCompile(`^//(line |export |lint:|[a-z0-9]+:[a-z0-9]| ?#nosec |\s*https?://\S+$)`)

// A finding is a place that breaks a rule.
type finding struct {
	file string
	line int
	rule string
	code string // without its layout, to recognize it after a move
}

func (f finding) String() string { return fmt.Sprintf("%s:%d: %s", f.file, f.line, f.rule) }

// check returns all findings of a Go file.
func check(name string, source []byte) ([]finding, error) {
	files := token.NewFileSet()
	tree, err := parser.ParseFile(files, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil || ast.IsGenerated(tree) {
		return nil, err
	}
	file := files.File(tree.Pos())
	var found []finding
	report := func(rule string, from, to token.Pos) {
		code := string(source[file.Offset(from):file.Offset(to)])
		found = append(found, finding{name, file.Line(from), rule, strings.Join(strings.Fields(code), " ")})
	}
	head := func(init ast.Stmt, body *ast.BlockStmt) {
		if init != nil && !declares(init) {
			report(sideEffect, init.Pos(), body.Lbrace)
		}
	}
	for node := range ast.Preorder(tree) {
		switch node := node.(type) {
		case *ast.IfStmt:
			head(node.Init, node.Body)
		case *ast.SwitchStmt:
			head(node.Init, node.Body)
		case *ast.TypeSwitchStmt:
			head(node.Init, node.Body)
		case *ast.AssignStmt:
			if len(node.Rhs) > maxValues {
				report(manyValues, node.Pos(), node.End())
			}
		case *ast.ValueSpec:
			if len(node.Values) > maxValues {
				report(manyValues, node.Pos(), node.End())
			}
		}
	}
	lines := strings.Split(string(source), "\n")
	for _, group := range tree.Comments {
		for _, comment := range group.List {
			first := file.Line(comment.Pos())
			for i, text := range strings.Split(comment.Text, "\n") {
				if tooLong(lines[first+i-1], text) {
					found = append(found, finding{name, first + i, longComment, strings.TrimSpace(text)})
				}
			}
		}
	}
	return found, nil
}

func declares(s ast.Stmt) bool {
	assign, ok := s.(*ast.AssignStmt)
	return ok && assign.Tok == token.DEFINE
}

// tooLong reports whether a line holds nothing but a comment, and should be wrapped.
func tooLong(line, comment string) bool {
	comment = strings.TrimSpace(comment)
	alone := strings.TrimSpace(line) == comment
	return alone && utf8.RuneCountInString(line) > maxColumns && !unbreakable.MatchString(comment)
}
