package compactjson

import "testing"

func TestOnlySpacesOutsideStringsAreRemoved(t *testing.T) {
	for text, want := range map[string]string{
		`{"a b":1, "c":[2, 3]}`:   `{"a b":1,"c":[2,3]}`,
		`["\", ", "\\", "\\\" "]`: `["\", ","\\","\\\" "]`,
		`["", " ", "é, \u0022 "]`: `[""," ","é, \u0022 "]`,
	} {
		if got := string(InPlace([]byte(text))); got != want {
			t.Errorf("%s has become %s, want %s", text, got, want)
		}
	}
}
