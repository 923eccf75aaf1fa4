package socket

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// overflowBytes is the size of the control message SO_RXQ_OVFL: a header and a
// 32-bit counter in native byte order. The counter is the number of datagrams
// that the socket has lost since it was opened. While it is 0, the kernel sends
// no control message.
var overflowBytes = unix.CmsgSpace(int(unsafe.Sizeof(uint32(0))))

// overflow reports the datagrams that the kernel has discarded because the
// receive buffer was full.
type overflow struct {
	report func(datagrams uint32) // may be nil
	total  uint32
}

// update reads the control messages of the last datagram of a batch. The kernel's
// counter wraps around.
func (o *overflow) update(control []byte) {
	total, ok := controlValue(control, unix.SOL_SOCKET, unix.SO_RXQ_OVFL)
	if ok && o.report != nil && total != o.total {
		o.report(total - o.total)
		o.total = total
	}
}
