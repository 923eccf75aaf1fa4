package quic

import (
	"encoding/binary"
	"syscall"

	"golang.org/x/sys/unix"
)

// enableTrains sets UDP_GRO, and reports whether that succeeded.
func enableTrains(raw syscall.RawConn) (isSet bool) {
	// Control fails only if the socket is closed.
	_ = raw.Control(func(fd uintptr) { isSet = unix.SetsockoptInt(int(fd), unix.SOL_UDP, unix.UDP_GRO, 1) == nil })
	return isSet
}

// trainPacketBytes returns the size of the packets in a message with these control messages, or 0 if it
// is not a train. The last packet may be smaller.
func trainPacketBytes(control []byte) int {
	for len(control) >= unix.SizeofCmsghdr {
		header, data, rest, err := unix.ParseOneSocketControlMessage(control)
		if err != nil {
			break
		}
		if header.Level == unix.SOL_UDP && header.Type == unix.UDP_GRO && len(data) >= 4 {
			return int(binary.NativeEndian.Uint32(data))
		}
		control = rest
	}
	return 0
}
