package topic

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// The kinds of findings.
const (
	kindUndelivered = "topic_undelivered"
	kindOverflow    = "topic_overflow"
	kindUnreadable  = "topic_unreadable"
)

// report has the counters and findings of a hub. The methods that do not lock the hub's mutex need it.
type report struct {
	published, batches, received, notices, undelivered, overflows, unreadable uint64
	// findings has the latest finding of each kind.
	findings map[string]*finding
}

type finding struct {
	hearsay.Finding
	ticksLeft int
}

func (h *hub) countDelivery(d delivery) {
	if d.isNotice() {
		h.report.notices++
	} else {
		h.report.received++
	}
	h.wake()
}

func (h *hub) reportUndelivered(c *cursor, count uint64) {
	h.report.undelivered += count
	var cause any = "it does not acknowledge them in time"
	if c.failure != nil {
		cause = c.failure
	}
	h.find(kindUndelivered, "check the subscriber and the direct link to it, or publish less",
		"messages of the topic %q were given up for %s: %v", c.outbox.topic, c.member, cause)
}

func (h *hub) reportUnannounced(subscribers string, cause error) {
	h.find(kindUndelivered, "raise state_budget, or publish less member state",
		"%s cannot be told that they have missed messages: %v", subscribers, cause)
}

func (h *hub) reportOverflow(topic string) {
	h.report.overflows++
	h.find(kindOverflow, "move slow work out of the loop over the messages, or publish less",
		"a subscription to the topic %q reads too slowly, and its queue was dropped", topic)
}

func (h *hub) reportUnreadable(topic, sender string, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report.unreadable++
	h.report.notices++
	h.find(kindUnreadable, "use compatible types on all members, or give the new type a topic of its own",
		"a message from %s in the topic %q cannot be read: %v", sender, topic, cause)
}

// find raises a finding, and logs it if it is new. Its text changes at most once in a tick.
func (h *hub) find(kind, remedy, format string, args ...any) {
	h.wake()
	last := h.report.findings[kind]
	if last != nil && last.ticksLeft == findingPeriods {
		return
	}
	f := hearsay.Finding{Kind: kind, Nodes: []string{h.node.ID()}, Problem: fmt.Sprintf(format, args...), Remedy: remedy}
	h.report.findings[kind] = &finding{f, findingPeriods}
	if last == nil {
		h.node.Go(func() { // a blocked log must not hold the mutex
			h.node.Logger().Warn("a topic loses messages", "problem", f.Problem, "remedy", f.Remedy)
		})
	}
}

// publishReport ages the findings, and gives the report to the node.
func (h *hub) publishReport() {
	r := &h.report
	var findings []hearsay.Finding
	for _, f := range inOrder(r.findings) {
		f.ticksLeft--
		if f.ticksLeft < 0 {
			delete(r.findings, f.Kind)
			continue
		}
		findings = append(findings, f.Finding)
		h.wake()
	}
	subscriptions := 0
	for _, in := range h.inboxes {
		subscriptions += len(in.subscriptions)
	}
	h.node.Report("topic", hearsay.Report{
		Findings: findings,
		Gauges:   map[string]float64{"subscriptions": float64(subscriptions), "queued_bytes": float64(h.queuedBytes)},
		Counters: map[string]float64{
			"published":   float64(r.published),
			"batches":     float64(r.batches),
			"received":    float64(r.received),
			"notices":     float64(r.notices),
			"undelivered": float64(r.undelivered),
			"overflows":   float64(r.overflows),
			"unreadable":  float64(r.unreadable),
		},
	})
}
