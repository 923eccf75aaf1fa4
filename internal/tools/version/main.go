// Command version prints the version of a hearsay program, which may be built for another system.
package main

import (
	"debug/buildinfo"
	"fmt"
	"log"
	"os"

	"github.com/hearsay-gossip/hearsay/internal/basics/release"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: version PROGRAM")
	}
	info, err := buildinfo.ReadFile(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(release.Version(info.Main.Version))
}
