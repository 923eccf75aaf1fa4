package topic

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay"
)

// This file tells operators how topics are doing. It keeps metrics, and findings: problems with a remedy, which hearsay doctor
// shows. hub.tick passes both to the node, at most once per probe interval. The caller of each method holds hub.mu, except for
// reportUnreadable.

// The kinds of findings.
const (
	kindUndelivered = "topic_undelivered"
	kindOverflow    = "topic_overflow"
	kindUnreadable  = "topic_unreadable"
)

// report has the findings of a hub, and its counters since the start.
type report struct {
	// published counts the messages that this node has published.
	published uint64
	// batches counts the calls to subscribers, including retries.
	batches uint64
	// received counts the messages that were queued for local subscriptions, once for each subscription.
	received uint64
	// notices counts how often a subscription was told that it may have missed messages.
	notices uint64
	// undelivered counts the messages that this node has given up, once for each subscriber that lacked them.
	undelivered uint64
	// overflows counts how often the full queue of a subscription was dropped.
	overflows uint64
	// unreadable counts the messages that a subscription could not decode.
	unreadable uint64
	// findings has the latest finding of each kind.
	findings map[string]*finding
}

// finding is a hearsay.Finding that expires.
type finding struct {
	hearsay.Finding
	// ticksLeft is the number of further ticks that report the finding. It starts at findingIntervals.
	ticksLeft int
}

// countDelivery counts a message or notice that was queued for a subscription.
func (h *hub) countDelivery(d delivery) {
	if d.isNotice() {
		h.report.notices++
	} else {
		h.report.received++
	}
	h.scheduleTick()
}

// reportUndelivered reports that count messages were given up for the subscriber that a cursor sends to.
func (h *hub) reportUndelivered(c *cursor, count uint64) {
	h.report.undelivered += count
	var cause any = "it does not acknowledge them in time"
	if c.failure != nil {
		cause = c.failure
	}
	h.raiseFinding(kindUndelivered, "check the subscriber and the direct link to it, or publish less",
		"messages of the topic %q were given up for %s: %v", c.outbox.topic, c.member, cause)
}

// reportUnadvertised reports a failure to write the member state from which subscribers learn of a loss. subscribers describes
// them, as the start of a sentence.
func (h *hub) reportUnadvertised(subscribers string, cause error) {
	h.raiseFinding(kindUndelivered, "raise state_budget, or publish less member state",
		"%s cannot be told that they have missed messages: %v", subscribers, cause)
}

func (h *hub) reportOverflow(topic string) {
	h.report.overflows++
	h.raiseFinding(kindOverflow, "move slow work out of the loop over the messages, or publish less",
		"a subscription to the topic %q reads too slowly, and its queue was dropped", topic)
}

// reportUnreadable runs in the subscriber's loop, and so locks hub.mu itself. The message becomes a notice.
func (h *hub) reportUnreadable(topic, sender string, cause error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.report.unreadable++
	h.report.notices++
	h.raiseFinding(kindUnreadable, "use compatible types on all members, or give the new type a topic of its own",
		"a message from %s in the topic %q cannot be read: %v", sender, topic, cause)
}

// raiseFinding adds or renews the finding of a kind, and logs it if it is new. It formats the text at most once between two ticks,
// because it can be called for every message.
func (h *hub) raiseFinding(kind, remedy, format string, args ...any) {
	h.scheduleTick()
	last := h.report.findings[kind]
	if last != nil && last.ticksLeft == findingIntervals {
		return
	}
	f := hearsay.Finding{Kind: kind, Nodes: []string{h.node.ID()}, Problem: fmt.Sprintf(format, args...), Remedy: remedy}
	h.report.findings[kind] = &finding{f, findingIntervals}
	if last == nil {
		h.node.Go(func() { // a blocked log must not hold the mutex
			h.node.Logger().Warn("a topic loses messages", "problem", f.Problem, "remedy", f.Remedy, "finding", f.Kind)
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
		h.scheduleTick()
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
