package config

import (
	"os"
	"strings"
	"testing"
)

// docs/operate/switch-transport.md begins with a complete file. Each further example contains the
// changed lines.
func TestMigrationStepsAreValid(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/switch-transport.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(strings.ReplaceAll(string(page), "\r\n", "\n"), "```yaml\n")[1:]
	complete, steps := "", ""
	for i, block := range blocks {
		block, _, _ = strings.Cut(block, "```")
		file := block
		if i == 0 {
			complete = block
		} else {
			file = merge(complete, block)
		}
		s, err := Parse("hearsay.yaml", []byte(file), nil, nil)
		if err != nil {
			t.Errorf("step %d:\n%s\n%v", i, file, err)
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

// merge replaces top-level settings of a file, or adds them.
func merge(file, lines string) string {
	for line := range strings.Lines(lines) {
		key, _, _ := strings.Cut(line, ":")
		var kept []string
		for old := range strings.Lines(file) {
			if !strings.HasPrefix(old, key+":") {
				kept = append(kept, old)
			}
		}
		file = line + strings.Join(kept, "")
	}
	return file
}
