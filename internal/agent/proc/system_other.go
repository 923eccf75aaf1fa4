//go:build !linux

package proc

// AdoptOrphans does nothing: on this system, orphans go to process 1.
func AdoptOrphans() error { return nil }

// ReapOrphans does nothing: on this system, orphans go to process 1.
func ReapOrphans() {}

// Session returns nil: this system has no simple list of processes.
func Session(int) []Process { return nil }

// DescendantsOutside returns nil: this system has no simple list of processes.
func DescendantsOutside(int) []int { return nil }

// KillAtExit does nothing: this system cannot end a process group with another process.
func KillAtExit(int) (release func()) { return func() {} }

// KillSessionAtExit does nothing, like KillAtExit.
func KillSessionAtExit(int) (release func()) { return func() {} }

// Strays returns nil: on this system, orphans go to process 1.
func Strays() []Process { return nil }
