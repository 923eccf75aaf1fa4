package hearsaymemberlist

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// original is embedded under this name, so that programs get its methods, but not the field.
type original = memberlist.Memberlist

// Memberlist is a running node with the methods of memberlist.Memberlist. LocalNode, Ping, ProtocolVersion and the
// Send methods go directly to memberlist. All methods are safe for concurrent use. As in memberlist, an EventDelegate
// must not call Members.
type Memberlist struct {
	*original
	conf     *memberlist.Config
	delegate memberlist.Delegate // that of conf, but never nil
	node     *hearsay.Node
	port     *port
	keys     *udp.Keyring // nil if the node has started without a key
	log      *log.Logger
	lastLine string // of reportCensus
	hasSeeds bool   // hearsay joins without a call of Join

	table         table
	roster        roster
	strangers     strangers
	holds         holds
	addresses     addressBook
	introductions introductions

	aliveMu sync.Mutex   // the original never calls the AliveDelegate concurrently, so the bridge does not either
	localMu sync.RWMutex // shared by the calls in which the original changes its own node; see rereadLocalNode
	isBoth  atomic.Bool  // see mode
	hasLeft atomic.Bool
	created chan struct{} // closed when Create returns; received messages wait for that

	running context.Context // ends with Shutdown
	stop    context.CancelFunc
	loops   sync.WaitGroup
}

// forever is a timeout that does not end.
const forever = 100 * 365 * 24 * time.Hour

// Create replaces memberlist.Create. It is [Options.Create] with the default options.
func Create(conf *memberlist.Config) (*Memberlist, error) { return Options{}.Create(conf) }

// Create starts memberlist and a hearsay node on one port, and logs a warning that lists any settings in conf that
// hearsay does not honour. As in memberlist, the node is alone until Join, and the chosen port and the keyring are
// written back to conf.
func (o Options) Create(conf *memberlist.Config) (*Memberlist, error) {
	if err := o.resolve(conf); err != nil {
		return nil, fmt.Errorf("hearsaymemberlist: %w", err)
	}
	shared, err := openPort(conf)
	if err != nil {
		return nil, err
	}
	if shared.self.Port() == 0 {
		return nil, errors.Join(fmt.Errorf("hearsaymemberlist: AdvertisePort is 0: set it to the port at which members reach this node, "+
			"which is usually BindPort (%d)", conf.BindPort), shared.stop())
	}
	m := &Memberlist{
		conf:      conf,
		delegate:  cmp.Or(conf.Delegate, memberlist.Delegate(noDelegate{})),
		port:      shared,
		log:       loggerOf(conf),
		hasSeeds:  len(o.Config.Seeds) > 0 || o.Config.Resolver != nil,
		table:     newTable(),
		roster:    newRoster(),
		strangers: newStrangers(),
		addresses: newAddressBook(),
		created:   make(chan struct{}),
	}
	m.running, m.stop = context.WithCancel(context.Background())
	m.isBoth.Store(o.Mode == Both)
	defer close(m.created)

	if err := m.startOriginal(); err != nil {
		m.stop()
		return nil, errors.Join(err, m.port.stop())
	}
	c := o.hearsayConfig(conf, &conn{port: m.port, local: m.port.self, keeper: m}, m.keys)
	if err := m.startHearsay(c); err != nil {
		m.stop()
		return nil, errors.Join(err, m.original.Shutdown())
	}
	if settings := o.notHonoured(conf); len(settings) > 0 {
		m.logf("WARN", "these settings are not honoured: %s", strings.Join(settings, ", "))
	}
	m.startLoops(o.Mode, c.ProbeInterval)
	return m, nil
}

// startHearsay starts the hearsay node.
func (m *Memberlist) startHearsay(c hearsay.Config) (err error) {
	if m.conf.Merge != nil && !m.hasSeeds {
		m.introductions.begin(c.ProbeInterval)
	}
	c.Logger = cmp.Or(c.Logger, m.hearsayLogger())
	m.node, err = hearsay.Start(m.running, c)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; memberlist has port %d for both UDP and TCP, so AdditionalTransports need another one", err, m.conf.BindPort)
	}
	if err != nil {
		return err
	}
	_ = m.node.HandleCalls(hearsay.Signature{Name: generationMethod}, m.answerGeneration) // this fails only if the node has ended
	if m.conf.Ping != nil {
		_ = m.node.HandleCalls(hearsay.Signature{Name: pingMethod}, m.answerPing)
	}
	return nil
}

// startLoops starts the goroutines that run until Shutdown. When it returns, the program has been told of its own node.
func (m *Memberlist) startLoops(atStart Mode, probeInterval time.Duration) {
	m.loops.Go(m.runRoster)
	m.reconcile(false)
	m.loops.Go(m.followHearsay)
	m.loops.Go(func() { m.addresses.follow(m.node.Views(m.running)) })
	m.every(probeInterval, func() { m.roster.reprieves.pulse.beat(probeInterval) })
	m.every(probeInterval, func() {
		m.reportCensus(atStart)
		m.forgetReplaced()
	})
	m.every(probeInterval, func() {
		m.meetInTurn()
		m.repairOriginal()
		m.pingForDelegate()
	})
	m.every(m.conf.GossipInterval, m.gossip)
	m.every(m.conf.PushPullInterval, m.pushPull)
}

// every calls f in each interval until Shutdown. The loops tick in step, so that an idle process wakes once for all.
func (m *Memberlist) every(interval time.Duration, f func()) {
	ticks := time.Tick(interval) // there are none if it is 0
	m.loops.Go(func() { drain(m.running.Done(), ticks, func(time.Time) { f() }) })
}

// mode returns the present mode, which can change from Alone to Both.
func (m *Memberlist) mode() Mode {
	if m.isBoth.Load() {
		return Both
	}
	return Alone
}

// hasEnded reports whether Leave or Shutdown has been called.
func (m *Memberlist) hasEnded() bool { return m.hasLeft.Load() || m.running.Err() != nil }

// Node returns the hearsay node, for use with calls, state, placement and package admin. Its ID is "NAME@ADDRESS" and
// its cluster name is "memberlist/LABEL", each shortened if it exceeds 64 bytes. Stop it with Leave or Shutdown.
func (m *Memberlist) Node() *hearsay.Node { return m.node }

// Members returns the live members, this node included. The caller must not change them.
func (m *Memberlist) Members() (nodes []*memberlist.Node) {
	for _, shown := range m.roster.members() {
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

// UpdateNode publishes the result of Delegate.NodeMeta, unless the AliveDelegate refuses it. In Both mode, it waits for
// memberlist's broadcast.
func (m *Memberlist) UpdateNode(timeout time.Duration) error {
	if err := m.admitUpdate(); err != nil {
		return fmt.Errorf("hearsaymemberlist: the AliveDelegate refuses the new Meta: %w", err)
	}
	defer m.reconcile(false)
	m.localMu.RLock()
	defer m.localMu.RUnlock()
	return m.original.UpdateNode(timeout)
}

// Leave announces the node's departure in both protocols and waits for up to timeout, or indefinitely if timeout is 0.
// It stops the hearsay node, so Members stops tracking the members that run hearsay. Messages are delivered until
// Shutdown.
func (m *Memberlist) Leave(timeout time.Duration) error {
	hadLeft := m.hasLeft.Swap(true)
	if hadLeft || m.running.Err() != nil {
		return nil
	}
	defer m.reconcile(false)
	if timeout <= 0 {
		timeout = forever
	}
	ctx, cancel := context.WithTimeout(m.running, timeout)
	defer cancel()
	// hearsay's news would overtake the program's last broadcasts, and serf would report a failure instead of a leave.
	var delay time.Duration
	if m.node.View().Len() > 1 {
		delay = min(3*m.conf.GossipInterval, timeout/2, time.Second)
	}
	left := make(chan error, 1)
	time.AfterFunc(delay, func() { left <- m.node.Leave(ctx) })
	m.localMu.RLock()
	err := m.original.Leave(timeout)
	m.localMu.RUnlock()
	own := <-left
	if m.mode() == Both || errors.Is(own, hearsay.ErrLeft) {
		return err // the original has told all members, or the program has ended the node
	}
	return errors.Join(err, own)
}

// Shutdown stops the node without announcing it. It waits for the node's goroutines, but gives up after a second if a
// delegate or the transport blocks one.
func (m *Memberlist) Shutdown() error {
	m.stop()
	m.node.Close()
	ended, end := context.WithTimeout(context.Background(), time.Second)
	go func() {
		m.loops.Wait()
		end()
	}()
	<-ended.Done()
	return m.original.Shutdown() // last, because a loop may call its Leave, which panics after this
}

// forgetReplaced keeps a dead member from counting for a majority if another process has its address, or this one its name.
// It stays dead for one more interval: a node that lacks the news of its return must see the death, or takes this for a leave.
func (m *Memberlist) forgetReplaced() {
	view := m.node.View()
	for gone := range view.Dead() {
		if gone.ID == m.node.ID() {
			continue
		}
		address, _ := gone.Service(serviceName)
		hasLostAddress := m.table.contact(address).isPlain || view.SharesAddress(gone) != ""
		hasLostName := gone.ID == idOf(m.conf.Name, address)
		if hasLostAddress || hasLostName {
			time.AfterFunc(m.conf.ProbeInterval, func() { _ = m.node.Forget(gone.ID) }) // it fails if that is done
		}
	}
}
