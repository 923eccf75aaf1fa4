package main

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport"
)

const (
	joinRoundTrip = 80 * time.Millisecond
	// The hosts from firstAbsent to lastAbsent are only in the table of the seed, each with one label.
	firstAbsent, lastAbsent = 3, 10_002
	label                   = "meta"
)

// joinLargeCluster returns the time until a new node has all members with their state, and the megabytes that the seed has sent.
func (l *lab) joinLargeCluster(megabits int) []float64 {
	l.set(conditions{roundTrip: joinRoundTrip, megabits: megabits})
	t := must(l.transports(1)[0].Open(transport.LocalNode{NodeID: idOf(1), Cluster: clusterName}))
	go answer(t, l.newSeed(t.Info()))
	n, next := l.start(2), firstAbsent
	seconds := until(func() bool {
		for hasLabel(n, idOf(next)) {
			next++
		}
		return next > lastAbsent
	})
	return []float64{seconds, float64(t.Info().Stats.SentBytes) / 1e6}
}

func hasLabel(n *hearsay.Node, id string) (has bool) {
	n.Metadata().View(id, func(m *hearsay.Metadata) { has = m.Labels[label] != "" })
	return has
}

func (l *lab) recordOf(host int, at netip.AddrPort) hearsayv1.NodeRecord {
	part := hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: l.networks[0], IP: at.Addr().AsSlice(), Port: uint32(at.Port())}},
		Status:    hearsayv1.NodeStatusUp, WireMin: 1, WireMax: 1,
	}
	records.AddFeatures(idOf(host), &part, 0)
	return hearsayv1.NodeRecord{ID: idOf(host), Generation: uint64(records.NewGeneration(1, uint32(host)<<16|1)), Version: 2, Owner: part.AppendTo(nil)}
}

func (l *lab) newSeed(info transport.Info) *membership.Coordinator {
	all := []hearsayv1.NodeRecord{l.recordOf(1, l.advertised(1))}
	for host := firstAbsent; host <= lastAbsent; host++ {
		all = append(all, l.recordOf(host, addressOf(absentNet, host)))
	}
	c := must(membership.New(membership.Config{
		ID: idOf(1), Cluster: clusterName, Endpoints: []membership.Endpoint{{Network: l.networks[0], Address: l.advertised(1)}},
		DatagramBudget: info.DatagramBudget, MaxEnvelopeBytes: info.MaxEnvelopeBytes, Partners: info.HasConnections,
	}))
	check(c.Import(0, must(membership.NewSnapshot(clusterName, all))))
	value := hearsayv1.Metadata{Labels: map[string]string{label: strings.Repeat("x", 100)}}
	slot := state.Slot{Type: state.TypeID("hearsay.v1.Metadata"), Field: uint32(hearsayv1.MetadataFieldLabels), Key: label}
	for _, e := range c.Table().Peers() {
		c.Table().ApplyState(e, &state.Delta{
			Owner: e.Key(), Generation: uint64(e.Generation()), To: 1, LatestVersion: 1,
			Changes: []state.Change{{Slot: slot, Version: 1, Value: value.AppendTo(nil)}},
		}, nil)
	}
	return c
}

// answer runs a seed without ticks, so that it never finds out that its members are absent.
func answer(t transport.Transport, c *membership.Coordinator) {
	began, batch := time.Now(), make([]transport.Inbound, 64)
	for range t.Ready() {
		for _, in := range batch[:must(t.Poll(batch))] {
			c.Handle(membership.Instant(time.Since(began)), membership.Inbound{
				Source: in.Source, Network: in.Network, Identity: in.Identity, Version: in.Version, Envelope: in.Envelope,
			})
			for _, out := range c.Outbound() {
				if out.Target.Addr().As4()[1] != absentNet {
					_ = t.Send(transport.Outbound(out)) // the node asks again
				}
			}
			c.Events()
		}
	}
}

// download returns the time that the kernel needs for the bytes of memberlist's join.
func (l *lab) download() []float64 {
	l.set(conditions{roundTrip: joinRoundTrip})
	listener := must(net.Listen("tcp", addressOf(boundNet, 1).String()))
	go func() {
		conn := must(listener.Accept())
		must(conn.Write(make([]byte, 1e6)))
		check(conn.Close())
	}()
	began := time.Now()
	must(io.Copy(io.Discard, must(dialerOf(2).Dial("tcp", l.advertised(1).String()))))
	return []float64{time.Since(began).Seconds()}
}
