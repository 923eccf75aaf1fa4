package sim

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/gossiper"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Publish implements nodecore.Driver.
func (p *process) Publish(events ...membership.Event) {
	for _, event := range events {
		p.publish(event)
	}
}

// publish logs an event, and passes it to the monitor, the checkers and the service.
func (p *process) publish(event membership.Event) {
	n, c := p.node, p.node.cluster
	line := c.log.begin(c.now, n.id)
	switch e := event.(type) {
	case membership.TopologyUpdated:
		line.word("topology").number("version", e.View.Version).number("live", uint64(e.View.Len())).
			hex("hash", e.View.Hash).number("changed", uint64(len(e.Changed)))
		c.monitor.published(p, e)
	case membership.MemberStatusChanged:
		line.word("status").word(e.Member.ID).word(e.From.String()).word(e.Member.Status.String()).
			hex("generation", uint64(e.Member.Generation)).number("incarnation", uint64(e.Member.Incarnation)).
			number("version", uint64(e.Member.Version))
		c.monitor.statusChanged(p, e)
	case membership.Superseded:
		line.word("superseded").hex("generation", uint64(e.Generation)).word(e.Address.String())
		c.monitor.Superseded++
	case membership.Evicted:
		line.word("evicted").hex("old", uint64(e.Old)).hex("new", uint64(e.New))
		c.monitor.Evicted++
	case membership.Isolated:
		if e.Recovered {
			line.word("reconnected")
		} else {
			line.word("isolated")
		}
	case membership.Converged:
		line.word("converged").number("version", e.Version).hex("hash", e.Hash).number("members", uint64(e.Members))
		if p.convergedAt == 0 {
			p.convergedAt = c.now
		}
	case membership.MajorityLost:
		line.word("majority-lost")
	case membership.SeedUnresponsive:
		line.word("seed-silent").word(e.Address.String())
	case gossiper.SendFailed:
		line.word("send-failed").word(e.Target.String()).word(e.Err.Error())
	default:
		line.word(fmt.Sprintf("%T", event))
	}
	line.end()
	check(c, n, c.checkers.event, func(r EventChecker) error { return r.Event(c, n, event) })
	if p.service != nil {
		p.service.Published(event)
	}
}
