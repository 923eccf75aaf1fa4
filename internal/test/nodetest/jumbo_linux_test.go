package nodetest_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/bounds"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// ordinaryDatagrams is the least number of datagrams for a megabyte without jumbo frames.
const ordinaryDatagrams = 1_000_000 / udp.DefaultMaxDatagramBytes

// withJumboFrames runs a test for each direction of a transfer. The nodes with some IDs have the setting.
func withJumboFrames(t *testing.T, ids []string, run func(t *testing.T, l *links, nodes []*hearsay.Node, requestBytes int)) {
	testenv.Slow(t)
	for direction, size := range directions {
		t.Run(direction, func(t *testing.T) {
			onLinksOf(t, []string{"udp"}, link{roundTrip: time.Millisecond}, func(t *testing.T, l *links, open func(string) transport.Opener) {
				run(t, l, startStores(t, func(id string) transport.Opener {
					cfg := open(id).(udp.Config)
					if slices.Contains(ids, id) {
						cfg.JumboBytes = bounds.MaxUDPJumboBytes
					}
					return cfg
				}), size)
			})
		})
	}
}

// countTransfer moves two megabytes. It returns the datagrams for each of them, and all that exceeded the MTU of Ethernet.
func countTransfer(t *testing.T, l *links, from *hearsay.Node, requestBytes int) (perMegabyte, jumbo int) {
	const megabytes = 2
	l.update(func() { l.sent, l.jumbo = 0, 0 })
	transfer(t, from, requestBytes, megabytes)
	l.update(func() { perMegabyte, jumbo = l.sent/megabytes, l.jumbo })
	return perMegabyte, jumbo
}

func TestJumboFramesFollowThePath(t *testing.T) {
	withJumboFrames(t, []string{"n0", "n1"}, func(t *testing.T, l *links, nodes []*hearsay.Node, size int) {
		if got, _ := countTransfer(t, l, nodes[0], size); got > ordinaryDatagrams/3 {
			t.Errorf("%d datagrams for a megabyte on a path with jumbo frames", got)
		}
		l.update(func() { l.losesJumbo = true })
		began := time.Now()
		countTransfer(t, l, nodes[0], size)
		if took := time.Since(began); took > 2*membership.DefaultProbeInterval {
			t.Errorf("calls took %v after the path had changed", took)
		}
		if _, jumbo := countTransfer(t, l, nodes[0], size); jumbo > 1 {
			t.Errorf("%d jumbo frames on a path that loses them, want at most a probe", jumbo)
		}
		l.update(func() { l.losesJumbo = false })
		after(30 * membership.DefaultProbeInterval)
		if got, _ := countTransfer(t, l, nodes[0], size); got > ordinaryDatagrams/3 {
			t.Errorf("%d datagrams for a megabyte after the path was mended", got)
		}
	})
}

func TestMemberWithoutJumboFramesGetsOnlyProbes(t *testing.T) {
	for _, id := range []string{"n0", "n1"} {
		t.Run(id, func(t *testing.T) {
			withJumboFrames(t, []string{id}, func(t *testing.T, l *links, nodes []*hearsay.Node, size int) {
				probes := 0
				for range 10 {
					_, jumbo := countTransfer(t, l, nodes[0], size)
					probes += jumbo
					after(membership.DefaultProbeInterval)
				}
				if probes > 5 {
					t.Errorf("%d jumbo frames in ten probe intervals, want at most the first five probes", probes)
				}
			})
		})
	}
}

func TestCallOfAFewFragmentsCausesNoProbe(t *testing.T) {
	withJumboFrames(t, []string{"n0", "n1"}, func(t *testing.T, l *links, nodes []*hearsay.Node, _ int) {
		for range 3 {
			_, err := echo.Call(t.Context(), nodes[0], "n1", &wire.BytesValue{Value: make([]byte, 5000)})
			must(t, err)
		}
		l.update(func() {
			if l.jumbo > 0 {
				t.Errorf("%d jumbo frames for calls that are smaller than one", l.jumbo)
			}
		})
	})
}
