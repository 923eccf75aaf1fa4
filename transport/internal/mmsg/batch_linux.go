package mmsg

import (
	"net/netip"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/transport/internal/sockaddr"
	"github.com/hearsay-gossip/hearsay/transport/internal/sockio"
)

// Message is the kernel's struct mmsghdr. Go adds the same padding as C.
type Message struct {
	Header unix.Msghdr
	Bytes  uint32 // transferred
}

// Batch has the arguments and results of a system call. The kernel follows the pointers within Messages.
// It is not safe for concurrent use.
type Batch struct {
	Messages []Message
	// Vectors has one buffer for each message, unless the caller changes Header.Iov.
	Vectors []unix.Iovec
	// Count is the number of messages to transfer.
	Count int
	// Transferred is valid if Errno is 0.
	Transferred int
	Errno       syscall.Errno

	addresses []sockaddr.Raw
	zones     sockaddr.Zones
	window    *sockio.Window
}

// New returns a batch of empty messages.
func New(size int, window *sockio.Window) *Batch {
	b := &Batch{window: window}
	b.Resize(size)
	return b
}

// Resize replaces the messages by a number of empty ones.
func (b *Batch) Resize(size int) {
	b.Messages, b.Vectors, b.addresses = make([]Message, size), make([]unix.Iovec, size), make([]sockaddr.Raw, size)
	for i := range b.Messages {
		header := &b.Messages[i].Header
		header.Name = &b.addresses[i][0]
		header.Namelen = unix.SizeofSockaddrInet6
		header.Iov = &b.Vectors[i]
		header.SetIovlen(1)
	}
}

// SwapMessages exchanges the messages of two batches, so that one can borrow the memory of the other.
func (b *Batch) SwapMessages(other *Batch) {
	b.Messages, other.Messages = other.Messages, b.Messages
	b.Vectors, other.Vectors = other.Vectors, b.Vectors
	b.addresses, other.addresses = other.addresses, b.addresses
}

// SetBuffers sets the payload and the control messages of message i, or the room for them.
func (b *Batch) SetBuffers(i int, payload, control []byte) {
	b.Vectors[i].Base = unsafe.SliceData(payload)
	b.Vectors[i].SetLen(len(payload))
	b.Messages[i].Header.Control = unsafe.SliceData(control)
	b.Messages[i].Header.SetControllen(len(control))
}

// SetTarget sets the address of message i. domain is that of the socket: AF_INET for IPv4 targets only, or AF_INET6.
func (b *Batch) SetTarget(i int, target netip.AddrPort, domain int) {
	b.Messages[i].Header.Namelen = b.zones.Format(&b.addresses[i], target, domain)
}

// Source returns the address of message i.
func (b *Batch) Source(i int) netip.AddrPort { return b.zones.Parse(&b.addresses[i]) }

// Receive is the argument for RawConn.Read. It reports false if it would have to wait.
func (b *Batch) Receive(fd uintptr) (done bool) { return b.transfer(unix.SYS_RECVMMSG, fd) }

// Send is the argument for RawConn.Write. It reports false if it would have to wait.
func (b *Batch) Send(fd uintptr) (done bool) { return b.transfer(unix.SYS_SENDMMSG, fd) }

func (b *Batch) transfer(number, fd uintptr) (done bool) {
	for {
		n, errno := b.window.Syscall6(number, fd, uintptr(unsafe.Pointer(&b.Messages[0])), uintptr(b.Count), unix.MSG_DONTWAIT, 0, 0)
		switch errno {
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			return false
		}
		b.Transferred, b.Errno = int(n), errno
		return true
	}
}
