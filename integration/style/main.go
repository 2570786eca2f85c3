// Command style refuses three ways of packing code, in what is new or changed since a commit:
//
//   - an if or switch whose head does more than declare with :=
//   - a statement that assigns three or more values
//   - a comment line of more than 100 columns
//
// It parses the changed files, committed or not, and compiles none. What the commit already had
// stays allowed wherever it moves, so that splitting a file forces no pass over old code.
package main

import (
	"fmt"
	"os"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: style COMMIT")
		os.Exit(2)
	}
	found, err := since(".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "style:", err)
		os.Exit(2)
	}
	for _, f := range found {
		fmt.Println(f)
	}
	if len(found) > 0 {
		os.Exit(1)
	}
}
