// Package oserror recognises the errors of the operating system. On Windows, package syscall invents the values of constants
// such as ENOSPC, so errors.Is never finds them in a real error.
package oserror

import (
	"errors"
	"runtime"
	"syscall"
)

// fromWindows translates the error codes of Windows and Winsock.
var fromWindows = map[syscall.Errno]error{
	19:    syscall.EROFS,         // ERROR_WRITE_PROTECT
	39:    syscall.ENOSPC,        // ERROR_HANDLE_DISK_FULL
	112:   syscall.ENOSPC,        // ERROR_DISK_FULL
	1117:  syscall.EIO,           // ERROR_IO_DEVICE
	1225:  syscall.ECONNREFUSED,  // ERROR_CONNECTION_REFUSED
	1231:  syscall.ENETUNREACH,   // ERROR_NETWORK_UNREACHABLE
	1295:  syscall.EDQUOT,        // ERROR_DISK_QUOTA_EXCEEDED
	10013: syscall.EACCES,        // WSAEACCES
	10040: syscall.EMSGSIZE,      // WSAEMSGSIZE
	10048: syscall.EADDRINUSE,    // WSAEADDRINUSE
	10049: syscall.EADDRNOTAVAIL, // WSAEADDRNOTAVAIL
	10051: syscall.ENETUNREACH,   // WSAENETUNREACH
	10061: syscall.ECONNREFUSED,  // WSAECONNREFUSED
}

// Is is errors.Is, but on Windows a constant of package syscall also matches its counterparts there.
func Is(err, target error) bool { return isOn(runtime.GOOS, err, target) }

func isOn(system string, err, target error) bool {
	if errors.Is(err, target) {
		return true
	}
	code, hasCode := errors.AsType[syscall.Errno](err)
	return system == "windows" && hasCode && fromWindows[code] == target
}

// IsDiskFull reports whether an error ends when somebody frees space.
func IsDiskFull(err error) bool { return Is(err, syscall.ENOSPC) || Is(err, syscall.EDQUOT) }
