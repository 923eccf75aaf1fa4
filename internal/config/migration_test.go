package config

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

// Each file that the manual shows for a switch of the transport is complete.
func TestMigrationStepsAreValid(t *testing.T) {
	const path = "docs/operate/networks.md"
	_, text, _ := strings.Cut(manual.ReadFile(t, path), "## Switch the transport")
	section, err := manual.Parse(path, text)
	if err != nil {
		t.Fatal(err)
	}
	steps := ""
	for i, block := range section.BlocksIn("yaml") {
		s, err := Parse("hearsay.yaml", []byte(block.Code), nil, nil)
		if err != nil {
			t.Errorf("step %d:\n%s\n%v", i, block.Code, err)
			continue
		}
		if _, err := s.Config(); err != nil {
			t.Errorf("step %d: %v", i, err)
		}
		steps += strings.Join(s.transports(), "+") + " "
	}
	if want := "udp udp+tcp tcp+udp tcp quic+udp "; steps != want {
		t.Errorf("the steps are %q, want %q", steps, want)
	}
}
