package main

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestEveryVariantFillsEveryRow(t *testing.T) {
	results := map[variant]samples{}
	for _, v := range variants {
		results[v] = samples{}
	}
	t.Run("variants", func(t *testing.T) {
		for _, v := range variants {
			t.Run(v.String(), func(t *testing.T) {
				t.Parallel()
				got, err := runCluster(plan{
					Library: v.library, Sealed: v.sealed, Size: minSize,
					Quiet: time.Second, Updates: 2, Leaves: 1, Crashes: 1,
				})
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range rows {
					s, ok := got[r.metric]
					ok = ok || v.library == nameMemberlist && (r.metric == writeAll || r.metric == writePayload)
					if isLate := s.Late > 0 && v.library != nameMemberlist; !ok || isLate {
						t.Errorf("%s: %+v", r.label, s)
					}
				}
				results[v].merge(got) // no other subtest uses this entry
			})
		}
	})
	printed := table(variants, rows, results)
	if lines := strings.Count(printed, "\n"); lines != len(rows)+2 || strings.Contains(printed, "NaN") {
		t.Errorf("%d lines:\n%s", lines, printed)
	}
}

// countingSocket counts the written datagrams.
type countingSocket struct {
	net.PacketConn
	packets, bytes atomic.Uint64
}

func (s *countingSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	s.packets.Add(1)
	s.bytes.Add(uint64(len(b)))
	return s.PacketConn.WriteTo(b, to)
}

func (s *countingSocket) sent() traffic {
	return traffic{packets: s.packets.Load(), packetBytes: s.bytes.Load()}
}

// The traffic of a hearsay node is computed from its counters and the framing. It must be equal to
// the bytes that pass its socket.
func TestTrafficEqualsBytesOnSocket(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		t.Run(fmt.Sprintf("sealed=%v", sealed), func(t *testing.T) {
			library := openLibrary(nameHearsay, sealed).(hearsayLibrary)
			cfg, framing, err := library.transport()
			if err != nil {
				t.Fatal(err)
			}
			socket, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(cfg.Listen))
			if err != nil {
				t.Fatal(err)
			}
			counted := &countingSocket{PacketConn: socket}
			cfg.Listen, cfg.Conn = netip.AddrPort{}, counted
			first := startWith(t, cfg, framing)
			second, err := library.start("second", first.address())
			if err != nil {
				t.Fatal(err)
			}
			defer second.crash()
			took := await(time.Now(), joinLimit, conditions([]node{{"first", first}, {"second", second}},
				func(m member) bool { return m.seesAll(2) }))
			if took[1] == never {
				t.Fatal("the nodes have not joined")
			}
			first.crash() // writes the send queue and sends nothing more
			got, want := first.sent(), counted.sent()
			if got != want || got.packets == 0 {
				t.Errorf("computed %+v, want %+v", got, want)
			}
		})
	}
}

func startWith(t *testing.T, cfg udp.Config, framing uint64) *hearsayMember {
	n, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "first", Cluster: clusterName, Transport: cfg})
	if err != nil {
		t.Fatal(err)
	}
	return &hearsayMember{node: n, framing: framing}
}

func TestMedianWithLateEvents(t *testing.T) {
	for _, tc := range []struct {
		sample sample
		want   string
	}{
		{sample{}, "–"},
		{sample{Values: []float64{3, 1, 2}}, "2.0"},
		{sample{Values: []float64{1, 2}}, "1.5"},
		{sample{Values: []float64{1, 2}, Late: 1}, "2.0 (1 of 3 not in time)"},
		{sample{Values: []float64{1}, Late: 1}, "– (1 of 2 not in time)"},
		{sample{Late: 2}, "– (2 of 2 not in time)"},
	} {
		if got := (row{unit: 1}).cell(tc.sample); got != tc.want {
			t.Errorf("%+v: %q, want %q", tc.sample, got, tc.want)
		}
	}
}
