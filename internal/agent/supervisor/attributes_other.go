//go:build unix && !linux

package supervisor

import "syscall"

func supervisorAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
