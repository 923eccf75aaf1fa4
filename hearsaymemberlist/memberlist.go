package hearsaymemberlist

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hearsay-gossip/hearsay"
)

// original is embedded under this name, so that programs get its methods, but not the field.
type original = memberlist.Memberlist

// Memberlist is a running node, with the methods of memberlist.Memberlist. LocalNode, Ping, ProtocolVersion and those that
// send are the original's own. All are safe for concurrent use. As in the original, a delegate must not call Members or
// NumMembers while it is told of a member.
type Memberlist struct {
	*original
	conf   memberlist.Config // the program's, with a Delegate that is not nil
	mode   Mode              // at the start
	node   *hearsay.Node
	port   *port
	log    *log.Logger
	keys   keys
	table  table
	roster roster

	probeInterval           time.Duration
	joins                   atomic.Int32                  // calls of Join that run
	gate                    atomic.Pointer[chan struct{}] // messages wait until it is closed
	hasLeft                 atomic.Bool
	turns                   int    // of pushPull
	lastCensus, lastProblem string // in the log

	running  context.Context // ends with Shutdown
	stop     context.CancelFunc
	loops    sync.WaitGroup
	shutdown sync.Once
}

// Create replaces memberlist.Create. It is [Options.Create] with the default options.
func Create(conf *memberlist.Config) (*Memberlist, error) { return Options{}.Create(conf) }

// Create starts the original and a hearsay node on one port. It logs one warning with all settings of conf that hearsay
// does not follow. As in the original, the node is alone until Join, and a chosen port and the keyring are written to conf.
func (o Options) Create(conf *memberlist.Config) (*Memberlist, error) {
	o, err := o.resolve(conf)
	if err != nil {
		return nil, fmt.Errorf("hearsaymemberlist: %w", err)
	}
	m := &Memberlist{mode: o.Mode, log: loggerOf(conf)}
	if m.port, err = openPort(conf, m.log); err != nil {
		return nil, fmt.Errorf("hearsaymemberlist: %w", err)
	}
	m.running, m.stop = context.WithCancel(context.Background())
	defer m.holdMessages()()
	if err := m.start(o, conf); err != nil {
		return nil, errors.Join(fmt.Errorf("hearsaymemberlist: %w", err), m.Shutdown())
	}
	if settings := notHonoured(conf, o.Mode); len(settings) > 0 {
		m.logf("WARN", "these settings are not honoured for members with hearsay: %s", strings.Join(settings, ", "))
	}
	m.reconcile()
	m.loops.Go(m.followHearsay)
	m.loops.Go(m.followChanges)
	m.every(m.probeInterval, m.review)
	m.every(m.probeInterval, func() { _ = m.meet(); m.visit() })
	m.every(conf.GossipInterval, m.gossip)
	m.every(conf.PushPullInterval, m.pushPull)
	return m, nil
}

// start starts both protocols.
func (m *Memberlist) start(o Options, conf *memberlist.Config) (err error) {
	if m.conf = *conf; conf.Delegate == nil {
		m.conf.Delegate = noDelegate{}
	}
	m.table.init(o.Mode)
	m.roster.shown, m.roster.questions, m.port.admit = map[string]member{}, map[string]*question{}, m.admit
	inner := m.originalConfig()
	if m.original, err = memberlist.Create(inner); err != nil {
		return err
	}
	conf.Keyring = inner.Keyring
	m.table.local.Store(m.LocalNode())
	c, udp := o.hearsayConfig(conf, m.port.self), udpConfig(conf, conn{m.port, m.port.closeConn})
	m.keys.configure(&udp, conf)
	c.Transport, c.Logger, m.probeInterval = udp, cmp.Or(c.Logger, m.hearsayLogger()), c.ProbeInterval
	if m.node, err = hearsay.Start(m.running, c); err != nil || conf.Ping == nil {
		return err
	}
	return ping.Handle(m.node, m.answerPing)
}

// every calls f in each interval until Shutdown. The first wait is random, so that nodes that start together take turns.
func (m *Memberlist) every(interval time.Duration, f func()) {
	if interval <= 0 {
		return
	}
	m.loops.Go(func() {
		for timer := time.NewTimer(rand.N(interval)); m.running.Err() == nil; {
			select {
			case <-timer.C:
				timer.Reset(interval)
				f()
			case <-m.running.Done():
			}
		}
	})
}

// Node returns the hearsay node, for calls, replicated state, placement and package admin. Its ID is "name@address", and
// its cluster "memberlist" or "memberlist/label"; a text of more than 64 bytes is shortened. End it with Leave or Shutdown.
func (m *Memberlist) Node() *hearsay.Node { return m.node }

// Join joins the clusters of the nodes at some addresses, and returns how many of these have answered. The program's state
// has then been exchanged with them, and their members are in Members.
func (m *Memberlist) Join(existing []string) (int, error) {
	m.joins.Add(1)
	defer m.joins.Add(-1)
	count, err := m.original.Join(existing)
	if count > 0 {
		if err := m.meet(); err != nil {
			return 0, fmt.Errorf("%w: memberlist answers there over streams; check that packets (UDP) pass, and that the labels are equal", err)
		}
	} else if err != nil && strings.Contains(err.Error(), "crypt") {
		err = fmt.Errorf("%w: the keys differ: give this node the Keyring or SecretKey of the members, or none if they have none", err)
	}
	m.reconcile()
	return count, err
}

// meet joins hearsay with members of which the original has heard that they have it. Only a node in the mode Alone that
// knows no other member depends on that: it waits longer, and gets an error.
func (m *Memberlist) meet() error {
	view := m.node.View()
	strangers := m.table.takeStrangers(view)
	if len(strangers) == 0 || m.hasLeft.Load() {
		return nil
	}
	isNeeded, limit := !m.table.admitsAll.Load() && view.Len() <= 1, max(m.conf.ProbeTimeout, time.Second)
	if isNeeded {
		limit = max(limit, m.conf.TCPTimeout)
	}
	ctx, cancel := context.WithTimeout(m.running, limit)
	defer cancel()
	var addresses []string
	for _, address := range strangers {
		addresses = append(addresses, address.String())
	}
	err := m.node.Join(ctx, addresses...)
	if m.table.dropStrangers(strangers); isNeeded {
		return err
	}
	return nil
}

// admit keeps hearsay's datagrams from plain memberlist, which would log an error for each.
func (m *Memberlist) admit(peer netip.AddrPort) (name string, ok bool) {
	name, isPlain := m.table.contact(peer)
	return name, m.keys.follow() && !isPlain
}

// Members returns the live members, this node included. The caller must not change them.
func (m *Memberlist) Members() []*memberlist.Node {
	m.roster.mu.RLock()
	defer m.roster.mu.RUnlock()
	nodes := make([]*memberlist.Node, 0, len(m.roster.shown))
	for _, shown := range m.roster.shown {
		nodes = append(nodes, shown.Node)
	}
	return nodes
}

// NumMembers returns the number of live members, this node included.
func (m *Memberlist) NumMembers() int {
	m.roster.mu.RLock()
	defer m.roster.mu.RUnlock()
	return len(m.roster.shown)
}

// GetHealthScore returns the worse of the scores of both protocols. 0 means healthy.
func (m *Memberlist) GetHealthScore() int {
	return max(m.original.GetHealthScore(), m.node.Stats().Membership.LocalHealth)
}

// UpdateNode publishes the result of Delegate.NodeMeta. In the mode Both, it waits for the original's broadcast.
func (m *Memberlist) UpdateNode(timeout time.Duration) error {
	defer m.reconcile()
	return m.original.UpdateNode(timeout)
}

// Leave announces in both protocols that this node leaves, and waits for that for up to timeout, or without a limit for 0.
// It ends the hearsay node, so Members no longer follows the members that have hearsay. Messages travel until Shutdown.
func (m *Memberlist) Leave(timeout time.Duration) error {
	if m.hasLeft.Swap(true) || m.running.Err() != nil {
		return nil
	}
	ctx, cancel := m.running, context.CancelFunc(func() {})
	if timeout > 0 {
		ctx, cancel = context.WithTimeout(ctx, timeout)
	}
	defer cancel()
	left := make(chan error, 1)
	go func() { left <- m.original.Leave(timeout) }()
	err := m.node.Leave(ctx)
	if m.table.admitsAll.Load() || errors.Is(err, hearsay.ErrLeft) {
		err = nil // the original tells all members, or the program has called Node().Leave
	}
	defer m.reconcile()
	return errors.Join(<-left, err)
}

// Shutdown ends the node without an announcement. It waits for its goroutines, but for at most a second if a delegate or
// the transport blocks one.
func (m *Memberlist) Shutdown() (err error) {
	m.shutdown.Do(func() {
		if m.stop(); m.node != nil {
			m.node.Close()
		}
		if m.original != nil {
			err = m.original.Shutdown()
		}
		err = cmp.Or(err, m.port.stop())
		ended := make(chan struct{})
		go func() { m.loops.Wait(); close(ended) }()
		select {
		case <-ended:
		case <-time.After(time.Second):
		}
	})
	return err
}
