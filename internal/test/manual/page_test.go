package manual

import (
	"slices"
	"testing"
)

func TestCodeIsNeitherHeadingNorLink(t *testing.T) {
	page, err := Parse("a.md", "# Is `node_id` set?\n## Steps\n1. See [`b`](b.md#c), not `f[T](x)`:\n\n"+
		"   ```sh\n   # [no](link)\n     true\n   ```\n## Steps\n![](d.svg)")
	if err != nil {
		t.Fatal(err)
	}
	want := Block{"a.md:5", "1. See [`b`](b.md#c), not `f[T](x)`:", "sh", "# [no](link)\n  true\n"}
	if got := page.BlocksIn("sh"); !slices.Equal(got, []Block{want}) {
		t.Errorf("blocks: %q", got)
	}
	if got := page.Anchors(); !slices.Equal(got, []string{"is-node_id-set", "steps", "steps-1"}) {
		t.Errorf("anchors: %q", got)
	}
	if got := page.Links(); !slices.Equal(got, []string{"b.md#c", "d.svg"}) {
		t.Errorf("links: %q", got)
	}
}

func TestUnclosedBlockIsAnError(t *testing.T) {
	if _, err := Parse("a.md", "```go\nf()\n"); err == nil {
		t.Error("no error")
	}
}
