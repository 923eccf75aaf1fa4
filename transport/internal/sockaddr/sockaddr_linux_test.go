package sockaddr

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv/property"
)

func TestParseReturnsFormattedAddress(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var z Zones
		var sa Raw
		port := rapid.Uint16().Draw(t, "port")
		v4 := netip.AddrPortFrom(netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "v4"))), port)
		v6 := netip.AddrPortFrom(netip.AddrFrom16([16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "v6"))).Unmap(), port)
		// The reused buffer must not carry parts of one address over to the
		// next.
		for _, step := range []struct {
			target netip.AddrPort
			domain int
		}{{v4, unix.AF_INET}, {v6, unix.AF_INET6}, {v4, unix.AF_INET6}, {v6, unix.AF_INET6}, {v4, unix.AF_INET}} {
			length := z.Format(&sa, step.target, step.domain)
			if want := map[int]uint32{unix.AF_INET: 16, unix.AF_INET6: 28}[step.domain]; length != want {
				t.Fatalf("length %d, want %d", length, want)
			}
			if got := z.Parse(&sa); got != step.target {
				t.Fatalf("%v became %v", step.target, got)
			}
		}
	})
}

func TestZonesBecomeInterfaceIndexes(t *testing.T) {
	link, err := net.InterfaceByIndex(1)
	if err != nil {
		testenv.Unavailable(t, "no interface 1: %v", err)
	}
	var z Zones
	var sa Raw
	for range 2 { // looked up, then cached
		target := netip.AddrPortFrom(netip.MustParseAddr("fe80::1").WithZone(link.Name), 9)
		z.Format(&sa, target, unix.AF_INET6)
		if got := z.Parse(&sa); got != target {
			t.Errorf("%v became %v", target, got)
		}
		number := netip.AddrPortFrom(netip.MustParseAddr("fe80::1").WithZone("1"), 9)
		z.Format(&sa, number, unix.AF_INET6)
		if got := z.Parse(&sa); got != target {
			t.Errorf("%v became %v, want %v", number, got, target)
		}
	}
	if got := z.index("no such interface"); got != noInterface {
		t.Errorf("an unknown interface has the index %d, want %d", got, noInterface)
	}
	for i := range uint32(3 * maxZones) {
		z.name(1_000_000 + i)
	}
	if len(z.names) > maxZones {
		t.Errorf("%d interfaces cached, want at most %d", len(z.names), maxZones)
	}
	var unknown Raw
	if got := z.Parse(&unknown); got.IsValid() {
		t.Errorf("an unknown family is parsed as %v", got)
	}
}

// An interface appears after the first use of its zone. It is deleted and created again, with
// another index.
func TestZoneFollowsItsInterface(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		index, lookUps := 0, 0
		interfaceByName = func(name string) (*net.Interface, error) {
			if lookUps++; index == 0 {
				return nil, errors.New("no such network interface")
			}
			return &net.Interface{Index: index, Name: name}, nil
		}
		defer func() { interfaceByName = net.InterfaceByName }()
		var z Zones
		for _, step := range []int{0, 7, 9, 0, 11} {
			index = step
			want := uint32(step)
			if step == 0 {
				want = noInterface
			}
			<-time.After(10 * time.Second)
			for range 10 {
				if got := z.index("wg0"); got != want {
					t.Errorf("wg0 has the index %d, want %d", got, want)
				}
			}
		}
		if lookUps != 5 {
			t.Errorf("%d look-ups for 5 changes", lookUps)
		}
	})
}
