package errortext

import (
	"errors"
	"testing"
)

func TestCauseDropsOnlyLeadingPackageNames(t *testing.T) {
	for text, want := range map[string]string{
		"membership: Zone: too long":          "Zone: too long",
		"discovery: first\ndiscovery: second": "first\nsecond",
		`discovery: seed "state: x"`:          `seed "state: x"`,
		"open node.state: denied":             "open node.state: denied",
	} {
		err := errors.New(text)
		if got := Cause(err); got.Error() != want || !errors.Is(got, err) {
			t.Errorf("Cause(%q) = %q, want %q wrapping the original", text, got, want)
		}
	}
	if err := Cause(nil); err != nil {
		t.Errorf("Cause(nil) = %v", err)
	}
}
