package main

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/hashicorp/serf/serf"
)

// serfLibrary starts nodes with serf's default configuration. If key is nil, they do not encrypt.
type serfLibrary struct{ key []byte }

// eventSlots is the number of events that can wait for the program. Serf blocks if there are more.
const eventSlots = 4096

func (l serfLibrary) start(id, seed string) (member, error) {
	transport, err := listen()
	if err != nil {
		return nil, err
	}
	m := &serfMember{transport: transport, events: make(chan serf.Event, eventSlots)}
	cfg := serf.DefaultConfig()
	cfg.NodeName, cfg.EventCh, cfg.LogOutput = id, m.events, io.Discard
	cfg.MemberlistConfig = lanConfig(id, l.key, transport)
	if m.serf, err = serf.Create(cfg); err != nil {
		return nil, errors.Join(err, transport.Shutdown())
	}
	if seed != "" {
		m.join(seed)
	}
	return m, nil
}

type serfMember struct {
	serf      *serf.Serf
	transport *countingTransport
	events    chan serf.Event
}

// join exchanges all state with a member. If that fails, the nodes do not see each other, and the experiment fails.
// Serf.Join would also gossip an intent, which only a member that has left before needs.
func (m *serfMember) join(address string) { _, _ = m.serf.Memberlist().Join([]string{address}) }

func (m *serfMember) address() string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(m.transport.GetAutoBindPort()))
}

func (m *serfMember) seesAll(n int) bool { return m.serf.Memberlist().NumMembers() == n }

func (m *serfMember) seesMeta(id, value string) bool {
	return m.sees(id, func(other serf.Member) bool { return other.Tags[label] == value })
}

func (m *serfMember) seesLeave(id string) bool {
	return m.sees(id, func(other serf.Member) bool { return other.Status != serf.StatusAlive })
}

func (m *serfMember) seesGone(id string) bool {
	return m.sees(id, func(other serf.Member) bool {
		return other.Status == serf.StatusLeft || other.Status == serf.StatusFailed
	})
}

func (m *serfMember) sees(id string, condition func(serf.Member) bool) bool {
	return slices.ContainsFunc(m.serf.Members(), func(other serf.Member) bool { return other.Name == id && condition(other) })
}

// waitJoined has nothing to wait for, because join blocks.
func (m *serfMember) waitJoined(context.Context) error { return nil }

func (m *serfMember) update(ctx context.Context, value string) error {
	return ignoreTimeout(ctx, m.serf.SetTags(map[string]string{label: value}))
}

func (m *serfMember) leave(ctx context.Context) error {
	return errors.Join(ignoreTimeout(ctx, m.serf.Leave()), m.serf.Shutdown())
}

func (m *serfMember) crash() { _ = m.serf.Shutdown() }

func (m *serfMember) sent() traffic { return m.transport.sent() }

func (m *serfMember) listen(arrived func()) error {
	go func() {
		for {
			select {
			case <-m.serf.ShutdownCh():
				return
			case event := <-m.events:
				switch event := event.(type) {
				case serf.UserEvent:
					arrived()
				case *serf.Query:
					_ = event.Respond(event.Payload) // the results show a missing response
				}
			}
		}
	}()
	return nil
}

func (m *serfMember) tellAll(_ context.Context, payload []byte) error {
	return m.serf.UserEvent("tell", payload, false)
}

func (m *serfMember) askAll(_ context.Context, payload []byte, answered func()) error {
	query, err := m.serf.Query("ask", payload, nil)
	if err != nil {
		return err
	}
	for range query.ResponseCh() {
		answered()
	}
	return nil
}
