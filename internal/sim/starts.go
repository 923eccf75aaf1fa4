package sim

import (
	"fmt"
	"math"
	"slices"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// scheduleStarts schedules the start of every node.
func (c *Cluster) scheduleStarts() error {
	if c.options.Converged {
		return c.startConverged()
	}
	rng := stream(c.options.Seed, "starts", -1)
	for _, n := range c.nodes {
		at := time.Duration(0)
		if c.options.StartSpread > 0 {
			at = time.Duration(rng.Int64N(int64(c.options.StartSpread)))
		}
		c.At(at, Fault{"start " + n.id, func(*Cluster) error { return n.Start(false) }})
	}
	return nil
}

// startConverged starts all nodes at once, with complete tables.
func (c *Cluster) startConverged() error {
	initial := make([]hearsayv1.NodeRecord, len(c.nodes))
	for i, n := range c.nodes {
		initial[i] = n.initialRecord()
	}
	snapshot, err := membership.NewSnapshot(ClusterName, initial)
	if err != nil {
		return fmt.Errorf("sim: %w", err)
	}
	outdated := snapshot
	if c.options.Outdated > 0 {
		for i := range c.options.Outdated {
			initial[i].Version--
		}
		if outdated, err = membership.NewSnapshot(ClusterName, initial); err != nil {
			return fmt.Errorf("sim: %w", err)
		}
	}
	for i, n := range c.nodes {
		if i == len(c.nodes)-1 {
			snapshot = outdated
		}
		p, err := n.boot(false)
		if err != nil {
			return err
		}
		if err := p.machine.Import(0, c.seedAddresses(n), snapshot); err != nil {
			return n.wrap(err)
		}
		if p.service != nil {
			c.AfterFunc(0, p.startService)
		}
	}
	return nil
}

// unknownField is an encoded field of OwnerPart that this version does not know:
// number 200, three bytes.
var unknownField = []byte{0xc2, 0x0c, 3, 'n', 'e', 'w'}

// newer reports whether the node runs a newer software version than the others
// (Options.NewerShare).
func (n *Node) newer() bool {
	return float64(n.index) < n.cluster.options.NewerShare*float64(n.cluster.options.Nodes)
}

// wireMax returns the highest wire version that the node supports.
func (n *Node) wireMax() uint8 {
	if n.newer() {
		return transport.MaxWireVersion + 1
	}
	return transport.MaxWireVersion
}

// initialRecord returns the record of a node that starts converged.
func (n *Node) initialRecord() hearsayv1.NodeRecord {
	options := n.cluster.options
	at := n.endpoints()[0].Address
	ip := at.Addr().As4()
	part := hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: memory.NetworkName, IP: ip[:], Port: uint32(at.Port())}},
		Zone:      n.settings.Zone, Status: hearsayv1.NodeStatusUp, WireMin: uint32(transport.MinWireVersion), WireMax: uint32(n.wireMax()),
	}
	var optional uint64
	if n.settings.StartsUnhealthy {
		optional |= records.FeatureStartsUnhealthy
	}
	recorded := records.FitServices(n.id, &part, n.settings.Services, nil)
	optional |= records.AddServices(&part, n.settings.Services, recorded)
	records.AddFeatures(n.id, &part, optional|records.FeatureQuiet)
	part.Services = slices.DeleteFunc(part.Services, func(s hearsayv1.Service) bool {
		return n.settings.ServiceHealth[s.Name] == membership.HealthUnhealthy
	})
	nonce := streamSeed(options.Seed, "nonce", n.index)[0] >> 32
	record := hearsayv1.NodeRecord{ID: n.id, Generation: 1<<32 | nonce, Version: 2, Owner: part.AppendTo(nil)}
	if n.newer() {
		record.Owner = append(record.Owner, unknownField...)
	}
	if options.MaxCounters {
		record.Version, record.Incarnation = math.MaxUint32, math.MaxUint32
	}
	return record
}
