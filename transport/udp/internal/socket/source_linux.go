package socket

import (
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// sourceControlBytes is the room for the control messages of a train with a source address.
var sourceControlBytes = segmentBytes + unix.CmsgSpace(unix.SizeofInet6Pktinfo)

// sourceControls has the control messages that give the messages of a batch their source addresses (IP_PKTINFO and
// IPV6_PKTINFO). It is nil until the first datagram has a Source.
type sourceControls []byte

// mark sets the source address of the message with an index. It keeps the control message that the message has.
func (c *sourceControls) mark(message *unix.Msghdr, index int, source netip.Addr) {
	if *c == nil {
		*c = make([]byte, WriteBatch*sourceControlBytes)
	}
	control := (*c)[index*sourceControlBytes:][:sourceControlBytes]
	at := copy(control, unsafe.Slice(message.Control, message.Controllen))
	header, data := (*unix.Cmsghdr)(unsafe.Pointer(&control[at])), unsafe.Pointer(&control[at+unix.CmsgLen(0)])
	size := unix.SizeofInet6Pktinfo
	if source.Is4() { // also on a socket for both families
		size = unix.SizeofInet4Pktinfo
		header.Level, header.Type = unix.SOL_IP, unix.IP_PKTINFO
		*(*unix.Inet4Pktinfo)(data) = unix.Inet4Pktinfo{Spec_dst: source.As4()}
	} else {
		header.Level, header.Type = unix.SOL_IPV6, unix.IPV6_PKTINFO
		*(*unix.Inet6Pktinfo)(data) = unix.Inet6Pktinfo{Addr: source.As16()}
	}
	header.SetLen(unix.CmsgLen(size))
	message.Control = &control[0]
	message.SetControllen(at + unix.CmsgSpace(size))
}

// SetsSources reports whether a socket obeys Datagram.Source.
func SetsSources(s Socket) bool {
	_, isBatching := s.(*batchSocket)
	return isBatching
}
