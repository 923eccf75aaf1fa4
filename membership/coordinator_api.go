package membership

import (
	"net/netip"
	"slices"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

// This file has the methods by which the driver, the code that owns a Coordinator, starts the node, changes its
// configuration and collects its output. doc.go shows the loop of a driver.

// Join starts the node at now. It joins through the seeds. Without any seed but itself,
// the node is alone and Up at once, unless it is an observer. A second call returns
// ErrJoined, and a call after the end ErrStopped.
func (c *Coordinator) Join(now Instant) error {
	c.begin(now)
	switch c.stage {
	case stageStopped:
		return ErrStopped
	case stageNew: // the only stage in which a node may join
	default:
		return ErrJoined
	}
	c.startClock()
	c.lifecycle.join()
	return nil
}

// SetSeeds replaces the seeds, at most 1,024. It may be called at any time.
func (c *Coordinator) SetSeeds(now Instant, seeds []netip.AddrPort) {
	c.begin(now)
	l := &c.lifecycle
	l.replaceSeeds(seeds)
	if l.lacksSeeds {
		l.lacksSeeds = false
		l.startAloneIfNoSeed()
	}
}

// Outbound returns the envelopes to send, in order, and empties the list. The slice and
// the envelopes are valid until the next call of a method that takes an Instant.
func (c *Coordinator) Outbound() []Outbound { return c.outbox.take() }

// Events returns the events since the last call, in order, and empties the list. The
// slice is valid until the next call. The events may be kept.
func (c *Coordinator) Events() []Event { return c.events.take() }

// Forgotten returns the addresses of peers that died or left since the last call, for
// Transport.Forget, and empties the list. The slice is valid until the next call.
func (c *Coordinator) Forgotten() []netip.AddrPort {
	return c.calls.delayForgetting(c.views.forgotten.take())
}

// View returns the current view. The pointer stays the same until the view changes.
func (c *Coordinator) View() *View { return c.view }

// Joined reports whether the node has merged the whole table of a member, or was alone
// by configuration. It stays true after the node has left.
func (c *Coordinator) Joined() bool { return c.isJoined }

// Left reports whether a Leave is complete. Its last envelopes are still in Outbound.
func (c *Coordinator) Left() bool { return c.stage == stageStopped && c.lifecycle.leaving.isRequested }

// Stopped reports whether the coordinator has stopped permanently: it has left, or another
// process has taken its node ID.
func (c *Coordinator) Stopped() bool { return c.stage == stageStopped }

// Generation returns the node's generation, or 0 before it has one. Persist its upper
// 32 bits, the counter.
func (c *Coordinator) Generation() Generation {
	if self := c.table.Self(); self != nil {
		return self.Generation()
	}
	return 0
}

// SetEndpoints replaces the node's endpoints: 1 to 8, the preferred one first. An error
// names the invalid value and has changed nothing.
func (c *Coordinator) SetEndpoints(now Instant, endpoints []Endpoint) error {
	if slices.Equal(c.cfg.Endpoints, endpoints) {
		return nil
	}
	cfg := c.cfg
	cfg.Endpoints = slices.Clone(endpoints)
	if err := c.reconfigure(now, cfg); err != nil {
		return err
	}
	c.peers.resetNeighbours() // the networks may be others
	c.lifecycle.seeds.reviewOwn(c.cfg.ownAddress)
	c.address.noteEndpoints()
	c.own.apply(onNewEndpoints, nil)
	return nil
}

// SetZone replaces the node's zone, at most 64 bytes. An error has changed nothing.
func (c *Coordinator) SetZone(now Instant, zone string) error {
	cfg := c.cfg
	cfg.Zone = zone
	return c.reconfigure(now, cfg)
}

// reconfigure validates and adopts cfg, and publishes the node's updated record and service list.
func (c *Coordinator) reconfigure(now Instant, cfg Config) error {
	c.begin(now)
	if c.stage == stageStopped {
		return ErrStopped
	}
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.chooseRecordedServices()
	if err := c.publishServiceList(&cfg); err != nil {
		return err
	}
	c.cfg = cfg
	if c.hasRecord() && c.table.Self().Live() {
		c.own.publishStatus()
	}
	return nil
}

// Table returns the record table. Only the driver's goroutine may read it. Callers must
// not change it.
func (c *Coordinator) Table() *records.Table { return c.table }

// Forget permanently removes a member that the view shows as dead, or that no member can reach. All members retire
// its generation, and only a restart can bring it back. If the member is in the saved membership and has not
// returned, this node stops waiting for it. Forget reports whether there was such a member. It returns
// false on an observer, which cannot inform the others.
func (c *Coordinator) Forget(now Instant, id string) bool {
	c.begin(now)
	if c.stage == stageStopped || c.cfg.Observer {
		return false
	}
	c.views.presumedDead = slices.DeleteFunc(c.views.presumedDead, func(other string) bool { return other == id })
	wasExpected := c.assessor.forget(id)
	wasAwaited := c.saved.forget(id) || wasExpected
	e := c.table.LookupID(id)
	if e == nil {
		return wasAwaited
	}
	seemsLive := c.View().status(id) != StatusDead || c.isProbablyLive(e)
	if e.Live() && c.peers.isReachable(e) && seemsLive {
		return wasAwaited
	}
	return c.detector.publishVerdict(e, hearsayv1.VerdictRemoved) || wasAwaited
}
