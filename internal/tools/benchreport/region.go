package benchreport

import (
	"fmt"
	"strings"
)

// The markers of a region of a page that a tool writes. The name of the region and " -->" follow the first.
const (
	beginRegion = "<!-- begin generated: "
	endRegion   = "<!-- end generated -->"
)

// HasRegion reports whether a page has a generated region with the name.
func HasRegion(page, name string) bool { return strings.Contains(page, beginRegion+name+" -->") }

// Fill replaces the content of a page's generated regions that have the name. It needs one text for each, in their order.
func Fill(page, name string, texts ...string) (string, error) {
	begin := beginRegion + name + " -->"
	parts := strings.Split(page, begin)
	if len(parts)-1 != len(texts) {
		return "", fmt.Errorf("the page has %s %d times, want it %d times", begin, len(parts)-1, len(texts))
	}
	for i, text := range texts {
		old, after, ok := strings.Cut(parts[i+1], endRegion)
		if !ok || strings.Contains(old, beginRegion) {
			return "", fmt.Errorf("want %s after %s", endRegion, begin)
		}
		parts[i+1] = "\n\n" + text + "\n" + endRegion + after
	}
	return strings.Join(parts, begin), nil
}
