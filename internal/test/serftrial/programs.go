//go:build linux

package serftrial

import (
	"fmt"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// Mode says what is below serf in a process.
type Mode string

// Plain is memberlist itself. The others are the modes of the bridge.
const (
	Plain Mode = "plain"
	Both  Mode = "both"
	Alone Mode = "alone"
)

// Programs has the path of the program member for each mode.
type Programs map[Mode]string

// Build compiles the program member twice, into a folder with an absolute path. The working
// directory must be the root of this module.
func Build(folder string) (Programs, error) {
	plain, bridge := filepath.Join(folder, "serf-plain"), filepath.Join(folder, "serf-bridge")
	for program, modfile := range map[string]string{plain: "go.mod", bridge: "bridge.mod"} {
		if err := process.Build(".", program, "-ldflags=-s -w", "-modfile="+modfile, "./member"); err != nil {
			return nil, fmt.Errorf("the build, which must run in internal/test/serftrial: %w", err)
		}
	}
	return Programs{Plain: plain, Both: bridge, Alone: bridge}, nil
}
