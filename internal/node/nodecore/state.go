package nodecore

import (
	"context"
	"errors"
	"fmt"
	"iter"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
)

// viewVersion is a view whose changes all replicas have received.
type viewVersion struct {
	view *membership.View
	// replaced is closed when the view or any replicated state has changed.
	replaced chan struct{}
}

// feed updates the replicas, and then wakes the loops over Views if anything has changed.
func (m *Machine) feed(view *membership.View, events []membership.Event) {
	if last := m.view.Load(); m.Replicas.Feed(events...) || view != last.view {
		m.noteNewcomers(last.view, view)
		m.view.Store(&viewVersion{view, make(chan struct{})})
		close(last.replaced)
	}
}

// View returns the latest view whose changes all replicas have received.
func (m *Machine) View() *membership.View { return m.view.Load().view }

// Views is that of hearsay.AnyNode.
func (m *Machine) Views(ctx context.Context) iter.Seq[*membership.View] {
	return func(yield func(*membership.View) bool) {
		for isRunning := m.Err() == nil; isRunning && ctx.Err() == nil; {
			latest := m.view.Load()
			isRunning = yield(latest.view) && m.driver.WaitSignal(ctx, latest.replaced) == nil
		}
	}
}

// Attach connects a replica to the node. It returns the one that the node has for the type, also with replicas.ErrOpen.
func (m *Machine) Attach(r replicas.Replica) (attached replicas.Replica, err error) {
	if !isUsable(r) {
		return nil, fmt.Errorf("hearsay: the replica (%T) is nil or a zero value: create it with the generated function New…Replica", r)
	}
	err = m.driver.Do(context.Background(), func(now membership.Instant) error {
		err := m.Replicas.Open(now, r, host{m})
		attached = m.Replicas.Get(r.TypeID())
		return err
	})
	return attached, err
}

// isUsable reports whether the methods of a replica work. In the loop, their panic would end the process.
func isUsable(r replicas.Replica) (ok bool) {
	defer func() { ok = recover() == nil }()
	r.TypeID()
	return true
}

// host is the replica.Host of a node.
type host struct{ *Machine }

// Self returns the node ID.
func (h host) Self() string { return h.cfg.ID }

// Write changes the node's own state, and returns when the replica shows that.
func (h host) Write(changes []state.Change) error {
	return h.driver.Do(context.Background(), func(now membership.Instant) error { return h.writeForApplication(now, changes) })
}

func (m *Machine) write(now membership.Instant, changes []state.Change) error {
	wasDrained := m.readiness.isDraining.Load() && m.publishedHealth() == membership.HealthUnhealthy
	err := m.Replicas.Write(now, changes)
	if wasDrained && m.publishedHealth() != membership.HealthUnhealthy {
		m.endDrain()
	}
	m.feed(m.view.Load().view, nil)
	return err
}

// CheckTypes receives the schema of a replica that is attaching, which runs in the loop.
func (h host) CheckTypes(set, name string, fields []replica.Field) {
	h.Replicas.CheckTypes(set, name, fields)
}

// WaitSignal lets a loop over the changes of a replica wait.
func (h host) WaitSignal(ctx context.Context, signal <-chan struct{}) error {
	return h.driver.WaitSignal(ctx, signal)
}

// NewMetadata returns a replica with the built-in state of a node at its start. It joins all errors.
func NewMetadata(roles []string, labels map[string]string, version string, health membership.Health) (*hearsayv1.MetadataReplica, error) {
	r := hearsayv1.NewMetadataReplica()
	var problems []error
	check := func(field string, err error) {
		if err != nil {
			problems = append(problems, setting.Wrap(field, errortext.Cause(err)))
		}
	}
	check("Roles", r.SetRoles(roles))
	check("Labels", r.Update(func(m *hearsayv1.Metadata) { m.Labels = labels }))
	check("AppVersion", r.SetVersion(version))
	if health != membership.HealthUnreported {
		check("Health", r.SetHealth(hearsayv1.NodeHealth(validHealth(health))))
	}
	return r, errors.Join(problems...)
}
