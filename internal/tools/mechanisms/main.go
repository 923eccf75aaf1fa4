// Command mechanisms checks that the tests of each guarantee can fail. It switches off one mechanism after the other, and
// runs the tests of a package each time. One of them must fail. Run it with make mechanisms. Arguments are regular
// expressions that select mechanisms by their name or their folder.
//
// A package lists its mechanisms in the file mechanisms.txt, with a paragraph for each:
//
//	name: topic: expiry
//	guarantee: docs/guides/topics.md No silent loss
//	func: outbox.expire
//	off: return
//	test: TestSimulatedBlockedLinkGivesANoticeForTheLastMessage
//
// guarantee is a page of the manual, followed by words from it that state the promise. off is Go code that runs at the start
// of the function func. It must never let a simulation reach the real network, where the nodes' addresses may be real hosts.
// test is tried first. If it belongs to another package, the key "in" gives that package's folder.
package main

import (
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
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
	if err := checkPart(strings.Join(flag.Args(), "|"), *part, *parts); err != nil {
		fmt.Fprintln(os.Stderr, "mechanisms:", err)
		os.Exit(1)
	}
}

// checkPart checks one part of the mechanisms that match a pattern.
func checkPart(pattern string, part, parts uint64) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	mechanisms, err := readLists(".")
	if err != nil {
		return err
	}
	mechanisms = slices.DeleteFunc(mechanisms, func(m mechanism) bool {
		return !selected.MatchString(m.name) && !selected.MatchString(m.folder)
	})
	if len(mechanisms) == 0 {
		return fmt.Errorf("no name or folder matches %q: list them with: git grep ^name: '*%s'", pattern, listFile)
	}
	mechanisms = slices.DeleteFunc(mechanisms, func(m mechanism) bool {
		return uint64(crc32.ChecksumIEEE([]byte(m.name)))%parts != part-1
	})
	return check(os.Stdout, ".", mechanisms)
}

// check prints for each mechanism the test that fails without it. root is the folder of the repository.
func check(out io.Writer, root string, mechanisms []mechanism) error {
	temporary, err := os.MkdirTemp("", "mechanisms")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	overlay, err := writeOverlay(root, mechanisms, temporary)
	if err != nil {
		return err
	}
	var untested []string
	byTests := groupBy(mechanisms, func(m mechanism) string { return m.testFolder })
	for _, folder := range slices.Sorted(maps.Keys(byTests)) {
		tests, err := compile(filepath.Join(root, folder), overlay)
		if err != nil {
			return err
		}
		for _, m := range byTests[folder] {
			began := time.Now()
			found, err := tests.findTest(m)
			if err != nil {
				untested = append(untested, m.name)
				fmt.Fprintf(out, "%-34s ERROR: %v\n", m.name, err)
				continue
			}
			fmt.Fprintf(out, "%-34s %s: %v (%.0f s)\n", m.name, folder, found, time.Since(began).Seconds())
		}
	}
	if len(untested) > 0 {
		return fmt.Errorf("no test shows the need for %q", untested)
	}
	return nil
}
