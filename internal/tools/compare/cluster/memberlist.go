package main

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// memberlistLibrary starts nodes with memberlist's LAN configuration. If key is nil, they do not
// encrypt.
type memberlistLibrary struct{ key []byte }

func (l memberlistLibrary) start(id, seed string) (member, error) {
	transport, err := listen()
	if err != nil {
		return nil, err
	}
	m := &memberlistMember{transport: transport, gone: map[string]bool{}, metas: map[string]string{}}
	cfg := lanConfig(id, l.key, transport)
	cfg.Delegate, cfg.Events = m, m
	if m.list, err = memberlist.Create(cfg); err != nil {
		return nil, errors.Join(err, transport.Shutdown())
	}
	if seed != "" {
		// If the node cannot join, the other nodes do not see it, and the results show that.
		_, _ = m.list.Join([]string{seed})
	}
	return m, nil
}

func lanConfig(id string, key []byte, transport *countingTransport) *memberlist.Config {
	cfg := memberlist.DefaultLANConfig()
	cfg.Name, cfg.SecretKey = id, key
	cfg.BindAddr, cfg.BindPort = "127.0.0.1", transport.GetAutoBindPort()
	cfg.Transport, cfg.LogOutput = transport, io.Discard
	return cfg
}

// memberlistMember is a node and its delegates. It takes the state of other members from events,
// because the result of Memberlist.Members may change while it is read.
type memberlistMember struct {
	list      *memberlist.Memberlist
	transport *countingTransport

	mu        sync.Mutex
	ownMeta   string
	liveCount int
	gone      map[string]bool   // members that have left or died
	metas     map[string]string // by member
}

func (m *memberlistMember) address() string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(m.transport.GetAutoBindPort()))
}

func (m *memberlistMember) seesAll(n int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.liveCount == n
}

func (m *memberlistMember) seesMeta(id, value string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.metas[id] == value
}

// seesLeave returns the same as seesGone: memberlist removes a leaving member at once.
func (m *memberlistMember) seesLeave(id string) bool { return m.seesGone(id) }

func (m *memberlistMember) seesGone(id string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.gone[id]
}

func (m *memberlistMember) update(ctx context.Context, value string) error {
	m.mu.Lock()
	m.ownMeta = value
	m.mu.Unlock()
	return ignoreTimeout(ctx, m.list.UpdateNode(remaining(ctx)))
}

func (m *memberlistMember) leave(ctx context.Context) error {
	return errors.Join(ignoreTimeout(ctx, m.list.Leave(remaining(ctx))), m.list.Shutdown())
}

func (m *memberlistMember) crash() { _ = m.list.Shutdown() }

func (m *memberlistMember) sent() traffic { return m.transport.sent() }

// remaining returns the time until ctx ends, as a timeout for memberlist. 0 means no timeout.
func remaining(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return max(time.Until(deadline), 1)
}

// ignoreTimeout returns nil if ctx has ended, and err otherwise. The timeout errors of memberlist
// have no type by which to recognize them.
func ignoreTimeout(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// NotifyJoin implements memberlist.EventDelegate. It is also called for the node itself.
func (m *memberlistMember) NotifyJoin(n *memberlist.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.liveCount++
	delete(m.gone, n.Name)
	m.storeMeta(n)
}

// NotifyLeave implements memberlist.EventDelegate. It is also called for dead members.
func (m *memberlistMember) NotifyLeave(n *memberlist.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.liveCount--
	m.gone[n.Name] = true
}

// NotifyUpdate implements memberlist.EventDelegate.
func (m *memberlistMember) NotifyUpdate(n *memberlist.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.storeMeta(n)
}

// storeMeta stores the metadata of a member. m.mu is held.
func (m *memberlistMember) storeMeta(n *memberlist.Node) {
	if len(n.Meta) > 0 {
		m.metas[n.Name] = string(n.Meta)
	}
}

// NodeMeta implements memberlist.Delegate.
func (m *memberlistMember) NodeMeta(int) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return []byte(m.ownMeta)
}

// The other methods of memberlist.Delegate are not used.

func (m *memberlistMember) NotifyMsg([]byte)                {}
func (m *memberlistMember) GetBroadcasts(int, int) [][]byte { return nil }
func (m *memberlistMember) LocalState(bool) []byte          { return nil }
func (m *memberlistMember) MergeRemoteState([]byte, bool)   {}
