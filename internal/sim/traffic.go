package sim

import (
	"fmt"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Part is a kind of content of an envelope. Traffic is counted by part.
type Part uint8

const (
	// PartHeader has the fields that every envelope has.
	PartHeader Part = iota
	// PartProbe has probes, acks and indirect probes with their replies.
	PartProbe
	// PartRecords has records.
	PartRecords
	// PartAccusations has accusations.
	PartAccusations
	// PartAntiEntropy has the messages that compare two tables.
	PartAntiEntropy
	// PartJoin has Join, JoinAck, challenges and tokens.
	PartJoin
	// PartPayload has replicated state and messages of the application.
	PartPayload

	numParts
)

var partNames = [numParts]string{"header", "probe", "records", "accusations", "anti-entropy", "join", "payload"}

// String returns the part's name.
func (p Part) String() string { return partNames[p] }

// Traffic counts the packets and bytes that the nodes sent in a period of time.
type Traffic struct {
	// NodeSeconds is the sum of the times that the nodes ran.
	NodeSeconds float64
	Packets     uint64
	Bytes       uint64
	// PacketsAcross and BytesAcross count those that went to another zone.
	PacketsAcross, BytesAcross uint64
	// PartBytes counts the bytes of each part. PartPackets counts the packets that
	// contain the part.
	PartBytes, PartPackets [numParts]uint64
}

// PerNodeSecond returns packets and bytes per node and second.
func (t Traffic) PerNodeSecond() (packets, bytes float64) {
	if t.NodeSeconds == 0 {
		return 0, 0
	}
	return float64(t.Packets) / t.NodeSeconds, float64(t.Bytes) / t.NodeSeconds
}

// since returns the traffic after an earlier reading.
func (t Traffic) since(earlier Traffic) Traffic {
	t.NodeSeconds -= earlier.NodeSeconds
	t.Packets -= earlier.Packets
	t.Bytes -= earlier.Bytes
	t.PacketsAcross -= earlier.PacketsAcross
	t.BytesAcross -= earlier.BytesAcross
	for p := range numParts {
		t.PartBytes[p] -= earlier.PartBytes[p]
		t.PartPackets[p] -= earlier.PartPackets[p]
	}
	return t
}

// TrafficMeter counts the traffic of the whole run and of named windows.
type TrafficMeter struct {
	total   Traffic
	windows []*Window
	// firstComparison is when a node first sent bucket fingerprints; 0 if none did.
	firstComparison membership.Instant
	now             membership.Instant
}

// Window is a named part of the run.
type Window struct {
	Name     string
	From, To membership.Instant
	Traffic  Traffic
	open     bool
}

// Total returns the traffic of the whole run.
func (m *TrafficMeter) Total() Traffic { return m.total }

// FirstComparison returns the time of the first comparison of two tables, that is
// the first message of anti-entropy. It returns 0 if there was none.
func (m *TrafficMeter) FirstComparison() time.Duration { return time.Duration(m.firstComparison) }

// Open opens a window, and returns the function that closes it.
func (m *TrafficMeter) Open(name string) (end func()) {
	w := &Window{Name: name, From: m.now, Traffic: m.total, open: true}
	m.windows = append(m.windows, w)
	return func() { m.close(w) }
}

// Windows closes all windows and returns them.
func (m *TrafficMeter) Windows() []*Window {
	for _, w := range m.windows {
		m.close(w)
	}
	return m.windows
}

func (m *TrafficMeter) close(w *Window) {
	if w.open {
		w.open, w.To = false, m.now
		w.Traffic = m.total.since(w.Traffic)
	}
}

func (m *TrafficMeter) advance(d time.Duration, running int) {
	m.now = m.now.Add(d)
	m.total.NodeSeconds += d.Seconds() * float64(running)
}

// count adds a sent envelope.
func (m *TrafficMeter) count(n *Node, e *hearsayv1.Envelope, crossesZones bool) {
	size := e.Size()
	header := size
	t := &m.total
	for p, bytes := range partSizes(e) {
		if bytes > 0 {
			t.PartBytes[p] += uint64(bytes)
			t.PartPackets[p]++
			header -= bytes
		}
	}
	t.PartBytes[PartHeader] += uint64(max(header, 0))
	t.PartPackets[PartHeader]++
	if m.firstComparison == 0 && e.BucketFingerprints != nil {
		m.firstComparison = m.now
	}
	t.Packets++
	t.Bytes += uint64(size)
	if crossesZones {
		t.PacketsAcross++
		t.BytesAcross += uint64(size)
	}
	n.sent.Packets++
	n.sent.Bytes += uint64(size)
}

// Sizes of fixed-width fields with a tag of one byte.
const (
	fixed64Field = 9
	fixed32Field = 5
)

// partSizes returns the bytes of each part except the header. The result may be
// wrong by a few bytes of tags and lengths.
func partSizes(e *hearsayv1.Envelope) (sizes [numParts]int) {
	if e.Probe != 0 {
		sizes[PartProbe] += fixed64Field
	}
	if e.Ack != 0 {
		sizes[PartProbe] += fixed32Field
	}
	sizes[PartProbe] += optional(e.ProbeRequest) + optional(e.ProbeReply)
	if len(e.Padding) > 0 {
		sizes[PartProbe] += nested(len(e.Padding))
	}
	sizes[PartRecords] = optional(e.Delta)
	sizes[PartAccusations] = repeated(e.Accusations)
	sizes[PartAntiEntropy] = optional(e.BucketFingerprints) + optional(e.RecordFingerprints) + optional(e.SyncRequest) +
		optional(e.Checklist) + optional(e.ChecklistReply)
	sizes[PartJoin] = optional(e.Join) + optional(e.JoinAck) + optional(e.Listing)
	if len(e.Challenge) > 0 {
		sizes[PartJoin] += nested(len(e.Challenge))
	}
	if len(e.Token) > 0 {
		sizes[PartJoin] += nested(len(e.Token))
	}
	sizes[PartPayload] = repeated(e.State) + repeated(e.App)
	return sizes
}

// message is a pointer to a generated type.
type message[M any] interface {
	*M
	Size() int
}

// optional returns the size of a field with a message, which may be nil.
func optional[M any, P message[M]](m P) int {
	if m == nil {
		return 0
	}
	return nested(m.Size())
}

// repeated returns the size of a field with a list of messages.
func repeated[M any, P message[M]](list []M) (size int) {
	for i := range list {
		size += nested(P(&list[i]).Size())
	}
	return size
}

// nested returns the size of a nested message with its length and a tag of one byte. It
// ignores that tags of field numbers from 16 on are longer.
func nested(size int) int {
	if size < 128 {
		return size + 2
	}
	return size + 3
}

// Describe returns the size of an envelope and of its parts, as text.
func Describe(e *hearsayv1.Envelope) string {
	text := fmt.Sprintf("%d B", e.Size())
	for part, size := range partSizes(e) {
		if size > 0 {
			text += fmt.Sprintf(", %v %d", Part(part), size)
		}
	}
	if e.Delta != nil {
		text += fmt.Sprintf(", %d records", len(e.Delta.Records))
	}
	return text
}
