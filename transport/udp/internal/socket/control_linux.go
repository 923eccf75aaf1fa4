package socket

import (
	"encoding/binary"
	"unsafe"

	"golang.org/x/sys/unix"
)

// controlValue returns the 32-bit value of the control message with a level and a type. Unlike
// the functions of package unix, it does not allocate.
func controlValue(control []byte, level, kind int32) (value uint32, ok bool) {
	for len(control) >= unix.CmsgLen(4) {
		header := (*unix.Cmsghdr)(unsafe.Pointer(&control[0]))
		if header.Level == level && header.Type == kind {
			return binary.NativeEndian.Uint32(control[unix.CmsgLen(0):]), true
		}
		next := unix.CmsgSpace(max(int(header.Len)-unix.CmsgLen(0), 0))
		control = control[min(next, len(control)):]
	}
	return 0, false
}
