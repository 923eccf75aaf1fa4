//go:build unix && !linux

package supervisor

import "syscall"

func supervisorAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }

// On these systems, only the program's process group is known.

func adoptOrphans() error          { return nil }
func descendantsOutside(int) []int { return nil }
