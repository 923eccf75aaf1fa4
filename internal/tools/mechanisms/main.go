// Command mechanisms checks that the tests depend on the protocol. It switches off one mechanism
// after the other, and runs the tests of a package each time. One of them must fail. Run it with
// make mechanisms. Arguments are regular expressions that select mechanisms by name.
package main

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"strings"
)

func main() {
	parts := flag.Uint64("parts", 1, "divide the mechanisms into this `number` of parts, by a hash of their names")
	part := flag.Uint64("part", 1, "check only the part with this `number`")
	flag.Parse()
	if *part < 1 || *part > *parts {
		fmt.Fprintln(os.Stderr, "mechanisms: -part must be from 1 to the value of -parts, as in: -part 2 -parts 10")
		os.Exit(2)
	}
	selected, err := regexp.Compile(strings.Join(flag.Args(), "|"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "mechanisms:", err)
		os.Exit(2)
	}
	count, problems := 0, 0
	for _, s := range suites {
		for _, m := range s.mechanisms {
			if !selected.MatchString(m.name) {
				continue
			}
			count++
			if uint64(crc32.ChecksumIEEE([]byte(m.name)))%*parts != *part-1 {
				continue
			}
			found, err := m.findTest(s.folder)
			if err != nil {
				problems++
				fmt.Printf("%-34s ERROR: %v\n", m.name, err)
				continue
			}
			fmt.Printf("%-34s %s: %v\n", m.name, s.folder, found)
		}
	}
	if count == 0 {
		fmt.Fprintf(os.Stderr, "mechanisms: no name matches %q: see internal/tools/mechanisms/table.go\n", selected)
	}
	if count == 0 || problems > 0 {
		os.Exit(1)
	}
}
