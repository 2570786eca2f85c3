package config

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

var word = regexp.MustCompile(`"[^"]*"|[a-z0-9_]+`)

// locate returns path:line for a message of Complete, or the path alone if it is about nothing in
// the file. Such a message begins with the blocks, outermost first, and then names the setting.
func locate(path string, b hcl.Body, message string) string {
	body, _ := b.(*hclsyntax.Body)
	at := path
	for body != nil {
		var inner *hclsyntax.Body
		rest := message
		for _, block := range body.Blocks { // of two with one name, the last
			name := block.Type
			for _, label := range block.Labels {
				name += fmt.Sprintf(" %q", label)
			}
			if after, ok := strings.CutPrefix(message, name); ok && (strings.HasPrefix(after, ":") || strings.HasPrefix(after, " ")) {
				at, inner, rest = fmt.Sprintf("%s:%d", path, block.TypeRange.Start.Line), block.Body, strings.TrimLeft(after, ": ")
			}
		}
		if inner == nil {
			for _, name := range word.FindAllString(message, -1) {
				if a := body.Attributes[name]; a != nil {
					return fmt.Sprintf("%s:%d", path, a.NameRange.Start.Line)
				}
			}
		}
		body, message = inner, rest
	}
	return at
}
