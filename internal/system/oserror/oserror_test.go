package oserror

import (
	"os"
	"syscall"
	"testing"
)

func TestCodesOfWindowsMatchOnlyThere(t *testing.T) {
	for code, meaning := range map[syscall.Errno]error{39: syscall.ENOSPC, 112: syscall.ENOSPC, 10048: syscall.EADDRINUSE, 10061: syscall.ECONNREFUSED} {
		err := os.NewSyscallError("call", code)
		if !isOn("windows", err, meaning) || !isOn("linux", meaning, meaning) {
			t.Errorf("%d is not recognised as %v", code, meaning)
		}
		if isOn("linux", err, meaning) || isOn("windows", err, syscall.EIO) || isOn("windows", nil, meaning) {
			t.Errorf("%d or %v matches too much", code, meaning)
		}
	}
}
