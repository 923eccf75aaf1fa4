package main

import (
	"strings"
	"testing"
)

func TestRemedyForAHiddenAgentFitsTheSystem(t *testing.T) {
	for _, test := range []struct {
		system string
		user   int
		want   string
	}{
		{"linux", 1000, "use sudo"},
		{"linux", 0, "RuntimeDirectory=hearsay"},
		{"windows", -1, "as that user; for an agent of 0.6, give -admin tcp://127.0.0.1:7946"},
	} {
		if got := hiddenAgentRemedy(test.system, test.user); !strings.Contains(got, test.want) {
			t.Errorf("%s, user %d: %q lacks %q", test.system, test.user, got, test.want)
		}
	}
}
