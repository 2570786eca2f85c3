package nodeconfig

import (
	"bytes"
	"path/filepath"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"
)

func parse(path string, src []byte) (*hclsyntax.Body, error) {
	f, diags := hclsyntax.ParseConfig(src, path, hcl.InitialPos)
	if diags.HasErrors() {
		return nil, diags
	}
	return f.Body.(*hclsyntax.Body), nil
}

// parseForEditing first breaks up blocks of one line, to which hclwrite cannot add a setting.
func parseForEditing(path string, src []byte) (*hclwrite.File, error) {
	body, err := parse(path, src)
	if err != nil {
		return nil, err
	}
	text := slices.Clone(src)
	var breakUp func(*hclsyntax.Body)
	breakUp = func(body *hclsyntax.Body) {
		for _, b := range slices.Backward(body.Blocks) {
			breakUp(b.Body)
			from, to := b.OpenBraceRange.End, b.CloseBraceRange.Start
			if from.Line != to.Line {
				continue
			}
			if len(b.Body.Attributes) > 0 {
				text = slices.Insert(text, to.Byte, '\n')
			}
			text = slices.Insert(text, from.Byte, '\n')
		}
	}
	breakUp(body)
	f, diags := hclwrite.ParseConfig(append(bytes.TrimRight(text, "\r\n"), '\n'), path, hcl.InitialPos)
	if diags.HasErrors() {
		return nil, diags
	}
	return f, nil
}

// firstOf returns the first block of a type, whatever its label; nil if there is none.
func firstOf(in *hclwrite.Body, kind string) *hclwrite.Block {
	for _, b := range in.Blocks() {
		if b.Type() == kind {
			return b
		}
	}
	return nil
}

// blockOf returns the body of a block, which it adds if it is missing.
func blockOf(in *hclwrite.Body, kind string, labels ...string) *hclwrite.Body {
	if b := in.FirstMatchingBlock(kind, labels); b != nil {
		return b.Body()
	}
	if len(in.Attributes())+len(in.Blocks()) > 0 {
		in.AppendNewline()
	}
	return in.AppendNewBlock(kind, labels).Body()
}

// textOf returns the value of a setting, "" if it is missing or no text.
func textOf(b *hclwrite.Body, name string) string {
	a := b.GetAttribute(name)
	if a == nil {
		return ""
	}
	expr, diags := hclsyntax.ParseExpression(a.Expr().BuildTokens(nil).Bytes(), "", hcl.InitialPos)
	if diags.HasErrors() {
		return ""
	}
	if v, diags := expr.Value(nil); !diags.HasErrors() && v.Type() == cty.String && !v.IsNull() {
		return v.AsString()
	}
	return ""
}

func setText(b *hclwrite.Body, name, value string) {
	if value != "" {
		b.SetAttributeValue(name, cty.StringVal(value))
	}
}

// setPath is for a path from the command line: in the file, a relative one would mean another.
func setPath(b *hclwrite.Body, name, path string) {
	if path != "" {
		setText(b, name, absolute(path))
	}
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

func setDefault(b *hclwrite.Body, name string, value cty.Value) {
	if b.GetAttribute(name) == nil {
		b.SetAttributeValue(name, value)
	}
}

func listOf(texts ...string) cty.Value {
	values := make([]cty.Value, len(texts))
	for i, text := range texts {
		values[i] = cty.StringVal(text)
	}
	return cty.TupleVal(values)
}
