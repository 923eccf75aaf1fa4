package supervisor

import "syscall"

// supervisorAttributes gives the supervisor its own session. If it is stopped, the death of the command wakes it.
func supervisorAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGCONT}
}
