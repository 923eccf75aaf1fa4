//go:build unix && !linux

package program

// KillAtExit does nothing: this system cannot end a process group with another process.
func KillAtExit(int) (release func()) { return func() {} }

// killSession does nothing: this system has no simple list of the processes of a session.
func killSession(int) {}
