//go:build unix

package rusage

import (
	"runtime"
	"syscall"
	"time"
)

// Self returns the CPU time and the greatest resident memory of the process.
// The CPU time includes the kernel's work; the memory is in bytes. It returns
// zeros if the system does not report them.
func Self() (cpu time.Duration, memory uint64) {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0, 0
	}
	unit := uint64(1024) // Linux and the BSDs count KiB
	if runtime.GOOS == "darwin" {
		unit = 1
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()), uint64(usage.Maxrss) * unit
}

// CPU returns the CPU time of the process, in user mode and in the kernel.
func CPU() time.Duration {
	cpu, _ := Self()
	return cpu
}
