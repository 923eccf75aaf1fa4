package mapname

import (
	"strings"
	"testing"
)

func TestOnlyPortableNamesAreValid(t *testing.T) {
	for _, name := range []string{"a", "7", "_old", "Links", "app.links-v2", "console", "a.nul", strings.Repeat("a", 64)} {
		if err := Check(name); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{
		"", ".", "..", ".a", "a.", "a/b", `a\b`, "a:b", "a b", "a\nb", "a\x00", "é", "a\xffb", "-a", "NUL", "com1.x",
		strings.Repeat("a", 65),
	} {
		if Check(name) == nil {
			t.Errorf("%q is valid", name)
		}
	}
}
