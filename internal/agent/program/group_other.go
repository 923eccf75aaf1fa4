//go:build !unix && !windows

package program

import "os/exec"

// group is only the program itself on a system without process groups.
type group struct{ leader *exec.Cmd }

func startGroup(command *exec.Cmd) (group, error) { return group{command}, command.Start() }

func (g group) kill() { _ = g.leader.Process.Kill() } // it fails after the end
