//go:build !unix && !windows

package program

import (
	"os/exec"

	"github.com/hearsay-gossip/hearsay/internal/agent/proc"
)

// group is only the program itself on a system without process groups.
type group struct{ leader *exec.Cmd }

func startGroup(command *exec.Cmd) (_ group, exited <-chan struct{}, err error) {
	exited, err = proc.Start(command)
	return group{command}, exited, err
}

func (g group) terminate()          { g.kill() }
func (g group) kill()               { _ = g.leader.Process.Kill() } // it fails after the end
func (group) remaining() []survivor { return nil }
func (group) release()              {}
