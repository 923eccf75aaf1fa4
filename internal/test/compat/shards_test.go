package compat

import (
	"slices"
	"strings"
	"testing"
)

// formatsFile is a copy of formatsOfToday, which package sharded compares with its code. That of the previous release describes
// its messages, proofs and notes. The others have only the lines about notes.
const (
	formatsFile    = "shards.formats"
	formatsOfToday = "../../../placement/sharded/testdata/formats.golden"
)

func TestReleasedShardFormats(t *testing.T) {
	today := slices.Collect(strings.Lines(string(readFile(t, formatsOfToday))))
	for _, r := range releasesWith(t, formatsFile) {
		for line := range strings.Lines(string(readFile(t, r.path(formatsFile)))) {
			if !slices.Contains(today, line) {
				t.Errorf("%s relies on a line that %s has lost: %s", r, formatsOfToday, line)
			}
		}
	}
}
