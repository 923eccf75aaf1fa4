package icmp

import (
	"net/netip"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/hearsay-gossip/hearsay/transport/internal/sockaddr"
)

// controlMessage returns a control message in the kernel's format for an ICMP
// error.
func controlMessage(level, kind int32, origin, icmpType, icmpCode byte, reporter netip.Addr) []byte {
	body := make([]byte, errorBytes+unix.SizeofSockaddrInet6)
	body[4], body[5], body[6] = origin, icmpType, icmpCode
	var sa sockaddr.Raw
	var z sockaddr.Zones
	if reporter.IsValid() {
		domain := unix.AF_INET6
		if reporter.Is4() {
			domain = unix.AF_INET
		}
		z.Format(&sa, netip.AddrPortFrom(reporter, 0), domain)
	}
	copy(body[errorBytes:], sa[:])
	message := make([]byte, unix.CmsgSpace(len(body)))
	header := (*unix.Cmsghdr)(unsafe.Pointer(&message[0]))
	header.Level, header.Type = level, kind
	header.SetLen(unix.CmsgLen(len(body)))
	copy(message[unix.CmsgLen(0):], body)
	return message
}

func TestParseRecognisesClosedPorts(t *testing.T) {
	host4, host6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	tests := []struct {
		name                 string
		control              []byte
		isICMP, isClosedPort bool
		reporter             netip.Addr
	}{
		{"empty", nil, false, false, netip.Addr{}},
		{"garbage", []byte{1, 2, 3}, false, false, netip.Addr{}},
		{"port unreachable", controlMessage(unix.SOL_IP, unix.IP_RECVERR, unix.SO_EE_ORIGIN_ICMP, 3, 3, host4), true, true, host4},
		{"host unreachable", controlMessage(unix.SOL_IP, unix.IP_RECVERR, unix.SO_EE_ORIGIN_ICMP, 3, 1, host4), true, false, host4},
		{"time exceeded", controlMessage(unix.SOL_IP, unix.IP_RECVERR, unix.SO_EE_ORIGIN_ICMP, 11, 3, host4), true, false, host4},
		{"IPv6 port unreachable", controlMessage(unix.SOL_IPV6, unix.IPV6_RECVERR, unix.SO_EE_ORIGIN_ICMP6, 1, 4, host6), true, true, host6},
		{"IPv6 no route", controlMessage(unix.SOL_IPV6, unix.IPV6_RECVERR, unix.SO_EE_ORIGIN_ICMP6, 1, 0, host6), true, false, host6},
		{"IPv4 on a dual socket", controlMessage(unix.SOL_IPV6, unix.IPV6_RECVERR, unix.SO_EE_ORIGIN_ICMP, 3, 3, host4), true, true, host4},
		{"local error", controlMessage(unix.SOL_IP, unix.IP_RECVERR, unix.SO_EE_ORIGIN_LOCAL, 3, 3, host4), false, false, netip.Addr{}},
		{"other message", controlMessage(unix.SOL_SOCKET, unix.SCM_TIMESTAMP, unix.SO_EE_ORIGIN_ICMP, 3, 3, host4), false, false, netip.Addr{}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var q Queue
			isICMP, isClosedPort, reporter := q.parse(test.control)
			if isICMP != test.isICMP || isClosedPort != test.isClosedPort || reporter != test.reporter {
				t.Errorf("parsed %v, %v, %v; want %v, %v, %v", isICMP, isClosedPort, reporter, test.isICMP, test.isClosedPort, test.reporter)
			}
		})
	}
}

// The layout of control messages may differ between systems.
func FuzzParse(f *testing.F) {
	f.Add(controlMessage(unix.SOL_IP, unix.IP_RECVERR, unix.SO_EE_ORIGIN_ICMP, 3, 3, netip.MustParseAddr("192.0.2.1")))
	f.Add(controlMessage(unix.SOL_IPV6, unix.IPV6_RECVERR, unix.SO_EE_ORIGIN_ICMP6, 1, 4, netip.MustParseAddr("2001:db8::1")))
	f.Fuzz(func(t *testing.T, control []byte) {
		var q Queue
		if isICMP, isClosedPort, reporter := q.parse(control); !isICMP && (isClosedPort || reporter.IsValid()) {
			t.Errorf("parsed %v, %v, %v", isICMP, isClosedPort, reporter)
		}
	})
}
