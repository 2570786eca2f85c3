// Plant writes an overlay with every planted fault into a directory, and prints the argument for
// the flag -overlay of go build and go test.
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/trentkms/trent/integration/planted"
	"github.com/trentkms/trent/integration/planted/overlay"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./integration/planted/plant DIRECTORY")
	}
	file, err := overlay.Write(os.Args[1], planted.All())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(file)
}
