package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// comparison sorts the tests of one package by what the change did to them.
type comparison struct {
	equalTests, equalFingerprints int
	different                     []string
	// failed has the tests that fail after the change, whether or not they simulate.
	failed []string
	// added and removed have the simulated tests that only one side has. They are listed, but are no error.
	added, removed []string
}

func compare(before, after results) comparison {
	var c comparison
	for _, test := range slices.Sorted(maps.Keys(after)) {
		old := before[test]
		now := after[test]
		switch {
		case now.Failed:
			c.failed = append(c.failed, test)
		case old.Fingerprints == 0 && now.Fingerprints == 0: // the test simulates nothing
		case old.Fingerprints == 0: // the test is new, or the commit before the change skips it
			c.added = append(c.added, test)
		case old.Sum != now.Sum:
			c.different = append(c.different, test)
		default:
			c.equalTests++
			c.equalFingerprints += now.Fingerprints
		}
	}
	for _, test := range slices.Sorted(maps.Keys(before)) {
		if _, remains := after[test]; !remains && before[test].Fingerprints > 0 {
			c.removed = append(c.removed, test)
		}
	}
	return c
}

func (c comparison) print(out io.Writer, folder string) {
	fmt.Fprintf(out, "%s: %d simulated tests are equal, with %d fingerprints\n", folder, c.equalTests, c.equalFingerprints)
	list := func(label string, tests []string) {
		for _, test := range tests {
			fmt.Fprintf(out, "  %-8s %s\n", label, test)
		}
	}
	list("DIFFERS", c.different)
	list("FAILS", c.failed)
	list("added", c.added)
	list("removed", c.removed)
}
