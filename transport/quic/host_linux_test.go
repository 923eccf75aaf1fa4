package quic_test

import (
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/quic"
)

// host is a network namespace. It exists as long as its goroutine, which never returns its
// thread, or a socket in it.
type host struct {
	t     *testing.T
	calls chan func()
	id    int // of the thread
}

// newHost returns a host with a loopback interface. It ends the test if the process may not
// create one.
func newHost(t *testing.T) *host {
	t.Helper()
	if _, err := exec.LookPath("ip"); err != nil {
		testenv.Unavailable(t, "the command ip is not installed (package iproute2)")
	}
	h := &host{t: t, calls: make(chan func())}
	created := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := syscall.Unshare(syscall.CLONE_NEWNET)
		h.id = syscall.Gettid()
		if created <- err; err != nil {
			return
		}
		for call := range h.calls {
			call()
		}
	}()
	if err := <-created; err != nil {
		testenv.Unavailable(t, "cannot create a network namespace: %v", err)
	}
	t.Cleanup(func() { close(h.calls) })
	h.ip("link set lo up")
	return h
}

// do calls f on the host. Sockets that f opens belong to the host.
func (h *host) do(f func()) {
	h.t.Helper()
	returned, done := false, make(chan struct{})
	h.calls <- func() {
		defer close(done)
		f()
		returned = true
	}
	if <-done; !returned { // f has failed the test
		h.t.FailNow()
	}
}

// run runs a command on the host and returns its output.
func (h *host) run(command string, arguments ...string) string {
	h.t.Helper()
	var output []byte
	var err error
	h.do(func() { output, err = exec.Command(command, arguments...).CombinedOutput() })
	if err != nil {
		h.t.Fatalf("%s %v: %v: %s", command, arguments, err, output)
	}
	return string(output)
}

// ip runs the command ip with arguments that are separated by spaces.
func (h *host) ip(format string, values ...any) {
	h.t.Helper()
	h.run("ip", strings.Fields(fmt.Sprintf(format, values...))...)
}

// connect connects an interface of h with one of other, both with the given names, and gives
// them addresses.
func (h *host) connect(name string, address string, other *host, otherName, otherAddress string) {
	h.t.Helper()
	h.ip("link add %s type veth peer name %s netns %d", name, otherName, other.id)
	// Without nodad, an IPv6 address can be used only after a second.
	h.ip("address add %s dev %s nodad", address, name)
	other.ip("address add %s dev %s nodad", otherAddress, otherName)
	h.ip("link set %s up", name)
	other.ip("link set %s up", otherName)
}

// open opens a node on the host. It listens on all IPv4 addresses.
func (h *host) open(l *lab, id string, change func(*quic.Config)) *node {
	h.t.Helper()
	var n *node
	h.do(func() {
		n = l.open(id, func(c *quic.Config) {
			c.Listen = netip.AddrPortFrom(netip.IPv4Unspecified(), 7946)
			if change != nil {
				change(c)
			}
		})
	})
	return n
}

// openWithDefaults opens a node that gives up dials and silent connections after the usual times.
// It suits a test that sends until an envelope arrives.
func (h *host) openWithDefaults(l *lab, id string, change func(*quic.Config)) *node {
	h.t.Helper()
	n := h.open(l, id, func(c *quic.Config) {
		c.DialTimeout, c.QueueExpiry, c.StreamTimeout = 0, 0, 0
		if change != nil {
			change(c)
		}
	})
	n.isPatient = false
	return n
}
