//go:build unix

package testenv

import "syscall"

// hasHadChildren reports whether this process has waited for the end of another one.
func hasHadChildren() bool {
	var usage syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage)
	return err != nil || usage != syscall.Rusage{}
}
