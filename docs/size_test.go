package docs_test

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

// A manual grows with every feature, unless something else is cut.
func TestManualStaysShort(t *testing.T) {
	const maxPages, maxWords = 55, 58_000
	pages, words := 0, 0
	for _, file := range manual.Files(t, ".md") {
		if strings.HasPrefix(file, "docs/") {
			pages++
			words += len(strings.Fields(manual.ReadFile(t, file)))
		}
	}
	if pages > maxPages || words > maxWords {
		t.Errorf("the manual has %d pages and %d words, and the limits are %d and %d: leave something out", pages, words, maxPages, maxWords)
	}
}
