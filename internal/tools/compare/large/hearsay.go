//go:build linux

package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	clusterName = "compare"
	// label is the entry of a member's Metadata that has its state.
	label = "meta"
	// framing is the number of bytes before the envelope in a plaintext datagram (docs/internals/formats.md).
	framing = 5
)

// hearsayMembers is one coordinator that never ticks. It knows all members, and answers under the name of each.
type hearsayMembers struct {
	network *network
	begin   time.Time

	mu          sync.Mutex
	coordinator *membership.Coordinator
	// frame is the framing of the node's datagrams, or nil before the first one.
	frame []byte
}

func newHearsayMembers(n *network) (*hearsayMembers, error) {
	h := &hearsayMembers{network: n, begin: time.Now()}
	all := make([]hearsayv1.NodeRecord, n.size)
	for member := range all {
		all[member] = h.record(member, 1, hearsayv1.NodeStatusUp)
	}
	snapshot, err := membership.NewSnapshot(clusterName, all)
	if err != nil {
		return nil, err
	}
	h.coordinator, err = membership.New(membership.Config{
		ID: memberID(0), Cluster: clusterName, Endpoints: []membership.Endpoint{{Network: "udp", Address: n.address(0)}},
	})
	if err != nil {
		return nil, err
	}
	if err := h.coordinator.Import(0, snapshot); err != nil {
		return nil, err
	}
	for member := 1; member < n.size; member++ {
		h.publish(member)
	}
	return h, h.coordinator.WriteState(0, labelOf(0))
}

// versions has the version of a record for each status, in the order of a run.
var versions = map[hearsayv1.NodeStatus]uint32{hearsayv1.NodeStatusJoining: 1, hearsayv1.NodeStatusUp: 2, hearsayv1.NodeStatusLeaving: 3}

func (h *hearsayMembers) record(member, run int, status hearsayv1.NodeStatus) hearsayv1.NodeRecord {
	id, address := memberID(member), h.network.address(member)
	part := hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: address.Addr().AsSlice(), Port: uint32(address.Port())}},
		Status:    status, WireMin: 1, WireMax: 1,
	}
	records.AddFeatures(id, &part, 0)
	nonce := rand.New(rand.NewPCG(uint64(member), uint64(run))).Uint32() | 1
	return hearsayv1.NodeRecord{
		ID: id, Generation: uint64(records.NewGeneration(uint32(run), nonce)), Version: versions[status], Owner: part.AppendTo(nil),
	}
}

// labelOf returns the only write of a member.
func labelOf(member int) []state.Change {
	value := hearsayv1.Metadata{Labels: map[string]string{label: string(stateOf(member))}}
	slot := state.Slot{Type: state.TypeID("hearsay.v1.Metadata"), Field: uint32(hearsayv1.MetadataFieldLabels), Key: label}
	return []state.Change{{Slot: slot, Version: 1, Value: value.AppendTo(nil)}}
}

// publish gives a member its state, and returns the announcement.
func (h *hearsayMembers) publish(member int) []hearsayv1.StateDelta {
	table := h.coordinator.Table()
	e := table.LookupID(memberID(member))
	table.ApplyState(e, &state.Delta{Owner: e.Key(), Generation: uint64(e.Generation()), To: 1, LatestVersion: 1, Changes: labelOf(member)}, nil)
	return []hearsayv1.StateDelta{{Owner: e.Key(), Generation: uint64(e.Generation()), Latest: 1, End: hearsayv1.StateEndCut}}
}

func (h *hearsayMembers) now() membership.Instant { return membership.Instant(time.Since(h.begin)) }

// sendAs sends an envelope under the name of a member, if that is live.
func (h *hearsayMembers) sendAs(member int, envelope *hearsayv1.Envelope) {
	if e := h.coordinator.Table().LookupID(memberID(member)); h.frame != nil && e.Live() {
		envelope.Sender, envelope.Generation, envelope.Flags = e.Key(), e.Generation().Nonce(), 0
		h.network.send(member, envelope.AppendTo(slices.Clone(h.frame)))
	}
}

// gossip sends an envelope from any member.
func (h *hearsayMembers) gossip(envelope *hearsayv1.Envelope) {
	envelope.Digest = h.coordinator.Table().Digest()
	h.sendAs(h.network.anyone(), envelope)
}

func (h *hearsayMembers) receive(member int, datagram []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var envelope hearsayv1.Envelope
	if len(datagram) < framing || envelope.Unmarshal(datagram[framing:]) != nil {
		return
	}
	h.frame = datagram[:framing]
	if envelope.Probe != 0 {
		envelope.Probe = h.coordinator.Table().SelfKey()
	}
	node := h.network.node.Load().AddrPort()
	h.coordinator.Handle(h.now(), membership.Inbound{Source: node, Network: "udp", Version: 1, Envelope: &envelope})
	for _, out := range h.coordinator.Outbound() {
		if out.Target == node {
			h.sendAs(member, out.Envelope)
		}
	}
	h.coordinator.Events()
	if envelope.Sequence == 0 && envelope.Ack == 0 { // neither a request nor an answer
		h.gossip(&envelope)
	}
}

func (h *hearsayMembers) probe() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.gossip(&hearsayv1.Envelope{Probe: wire.Key(nodeID), Sequence: rand.Uint32() | 1})
}

func (h *hearsayMembers) leave(member, run int) error {
	record := h.record(member, run, hearsayv1.NodeStatusLeaving)
	record.Verdict = hearsayv1.VerdictRemoved
	return h.change(member, record, false)
}

func (h *hearsayMembers) start(member, run int) error {
	if err := h.change(member, h.record(member, run, hearsayv1.NodeStatusJoining), false); err != nil {
		return err
	}
	time.Sleep(time.Second) // a join takes about as long
	return h.change(member, h.record(member, run, hearsayv1.NodeStatusUp), true)
}

// change stores a record and tells the node.
func (h *hearsayMembers) change(member int, record hearsayv1.NodeRecord, withState bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, _, err := h.coordinator.Table().Merge(h.now(), &record); err != nil {
		return err
	}
	envelope := hearsayv1.Envelope{Delta: &hearsayv1.MembershipDelta{Records: []hearsayv1.NodeRecord{record}}}
	if withState {
		envelope.State = h.publish(member)
	}
	h.gossip(&envelope)
	return nil
}
