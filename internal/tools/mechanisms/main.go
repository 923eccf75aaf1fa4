// Command mechanisms checks that the tests depend on the protocol. It switches off one mechanism
// after the other, and runs the tests of a package each time. One of them must fail. Run it with
// make mechanisms. Arguments are regular expressions that select mechanisms by name.
package main

import (
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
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
	isNamed := func(m mechanism) bool { return selected.MatchString(m.name) }
	if !slices.ContainsFunc(suites, func(s suite) bool { return slices.ContainsFunc(s.mechanisms, isNamed) }) {
		fmt.Fprintf(os.Stderr, "mechanisms: no name matches %q: see internal/tools/mechanisms/table.go\n", selected)
		os.Exit(1)
	}
	err = check(os.Stdout, ".", suites, func(m mechanism) bool {
		return isNamed(m) && uint64(crc32.ChecksumIEEE([]byte(m.name)))%*parts == *part-1
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "mechanisms:", err)
		os.Exit(1)
	}
}

// check prints for each selected mechanism the test that fails without it. root is the folder of the module.
func check(out io.Writer, root string, suites []suite, isSelected func(mechanism) bool) error {
	temporary, err := os.MkdirTemp("", "mechanisms")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	overlay, err := writeOverlay(root, suites, temporary)
	if err != nil {
		return err
	}
	var untested []string
	for _, s := range suites {
		if !slices.ContainsFunc(s.mechanisms, isSelected) {
			continue
		}
		tests, err := compile(filepath.Join(root, s.folder), overlay)
		if err != nil {
			return err
		}
		for _, m := range s.mechanisms {
			if !isSelected(m) {
				continue
			}
			began := time.Now()
			found, err := tests.findTest(m)
			if err != nil {
				untested = append(untested, m.name)
				fmt.Fprintf(out, "%-34s ERROR: %v\n", m.name, err)
				continue
			}
			fmt.Fprintf(out, "%-34s %s: %v (%.0f s)\n", m.name, s.folder, found, time.Since(began).Seconds())
		}
	}
	if len(untested) > 0 {
		return fmt.Errorf("no test shows the need for %q", untested)
	}
	return nil
}
