package hearsaymemberlist

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math/rand/v2"
	"os"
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
	lastLine string // of review
	table    table
	roster   roster

	isBoth, hasLeft atomic.Bool
	joins, unmet    atomic.Int32                    // calls of Join that run; failed meetings on which the node has depended
	gate            atomic.Pointer[context.Context] // received messages wait until it ends
	running         context.Context                 // ends with Shutdown
	stop            context.CancelFunc
	loops           sync.WaitGroup
}

// Create replaces memberlist.Create. It is [Options.Create] with the default options.
func Create(conf *memberlist.Config) (*Memberlist, error) { return Options{}.Create(conf) }

// Create starts memberlist and a hearsay node on one port, and logs a warning that lists any settings in conf that
// hearsay does not honour. As in memberlist, the node is alone until Join, and the chosen port and the keyring are
// written back to conf.
func (o Options) Create(conf *memberlist.Config) (_ *Memberlist, err error) {
	m := &Memberlist{conf: conf, log: loggerOf(conf)}
	m.roster = roster{changed: make(chan struct{}, 1), shown: map[string]member{}, heard: map[string][]member{}, names: map[string]string{}}
	m.roster.reprieves = reprieves{vouched: map[string][]string{}, own: map[string]*testimony{}}
	if err := o.resolve(conf); err != nil {
		return nil, fmt.Errorf("hearsaymemberlist: %w", err)
	} else if m.port, err = openPort(conf); err != nil {
		return nil, err
	}
	m.running, m.stop = context.WithCancel(context.Background())
	m.isBoth.Store(o.Mode == Both)
	defer m.holdMessages(time.Hour)()
	if err := m.startOriginal(); err != nil {
		m.stop()
		return nil, errors.Join(err, m.port.stop())
	}
	c := o.hearsayConfig(conf, &conn{m.port, m.port.self, m.admit, func() error { m.port.close(); return nil }}, m.keys)
	warn := lineWriter(func(line string) { _, text, _ := strings.Cut(line, " msg="); m.logf("WARN", "%s", text) })
	c.Logger = cmp.Or(c.Logger, slog.New(slog.NewTextHandler(warn, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if m.node, err = hearsay.Start(m.running, c); err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			err = fmt.Errorf("%w; memberlist has port %d for both UDP and TCP, so AdditionalTransports need another one", err, conf.BindPort)
		}
		m.stop()
		return nil, errors.Join(err, m.original.Shutdown())
	}
	if conf.Ping != nil { // this fails only if the node has ended
		_ = m.node.HandleCalls(hearsay.Signature{Name: pingMethod}, func(context.Context, []byte) ([]byte, error) { return conf.Ping.AckPayload(), nil })
	}
	if settings := o.notHonoured(conf); len(settings) > 0 {
		m.logf("WARN", "these settings are not honoured: %s", strings.Join(settings, ", "))
	}
	m.reconcile(false)
	m.loops.Go(m.followHearsay)
	m.loops.Go(func() { drain(m.running.Done(), m.roster.changed, func(struct{}) { m.reconcile(false) }) })
	m.every(c.ProbeInterval, func() { m.roster.reprieves.pulse.beat(c.ProbeInterval) })
	m.every(c.ProbeInterval, func() { m.review(o.Mode) })
	m.every(c.ProbeInterval, func() { m.meet(rand.N(max(m.node.View().Len(), 1)) == 0); m.visit() })
	m.every(conf.GossipInterval, m.gossip)
	m.every(conf.PushPullInterval, m.pushPull)
	return m, nil
}

// resolve fills in the mode, and returns the reason why a node cannot start with the options and conf.
func (o *Options) resolve(conf *memberlist.Config) error {
	o.Mode = cmp.Or(Mode(os.Getenv("HEARSAY_MEMBERLIST")), o.Mode, Both)
	switch c := o.Config; {
	case o.Mode != Both && o.Mode != Alone:
		return fmt.Errorf("the mode is %q: set HEARSAY_MEMBERLIST or Options.Mode to both or alone", o.Mode)
	case c.NodeID != "" || c.Cluster != "" || c.Transport != nil || c.Advertise.IsValid() || c.Observer:
		return errors.New("Options.Config has NodeID, Cluster, Transport, Advertise or Observer: remove it, because memberlist.Config decides these")
	case conf.DelegateProtocolMax&hearsayBit != 0:
		return fmt.Errorf("DelegateProtocolMax is %d: use versions below 128, because the top bit says that a node has hearsay", conf.DelegateProtocolMax)
	}
	return nil
}

// every calls f in each interval until Shutdown. The loops tick in step, so that an idle process wakes once for all.
func (m *Memberlist) every(interval time.Duration, f func()) {
	ticks := time.Tick(interval) // there are none if it is 0
	m.loops.Go(func() { drain(m.running.Done(), ticks, func(time.Time) { f() }) })
}

// Node returns the hearsay node, for use with calls, state, placement and package admin. Its ID is "NAME@ADDRESS" and
// its cluster name is "memberlist/LABEL", each shortened if it exceeds 64 bytes. Stop it with Leave or Shutdown.
func (m *Memberlist) Node() *hearsay.Node { return m.node }

// Join contacts the nodes at the given addresses, joins their clusters, and returns how many responded. By then it has
// exchanged application state with them, and Members includes their members.
func (m *Memberlist) Join(existing []string) (int, error) {
	m.joins.Add(1)
	defer m.joins.Add(-1)
	unmet := m.unmet.Load()
	count, err := m.original.Join(existing)
	if text := fmt.Sprint(err); strings.Contains(text, "could decrypt") || strings.Contains(text, " encrypted") {
		return 0, fmt.Errorf("%w: the keys differ: give this node the Keyring or SecretKey of the members", err)
	} else if err != nil {
		return 0, err
	} else if m.meet(true); int(m.unmet.Load()-unmet) >= max(count, 1) {
		return 0, errors.New("hearsaymemberlist: a node answers over streams, but its hearsay does not: check that packets (UDP) pass, and that the labels are equal")
	}
	return count - int(m.unmet.Load()-unmet), nil
}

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

// UpdateNode publishes the result of Delegate.NodeMeta. In Both mode, it waits for memberlist's broadcast.
func (m *Memberlist) UpdateNode(timeout time.Duration) error {
	defer m.reconcile(false)
	return m.original.UpdateNode(timeout)
}

// Leave announces the node's departure in both protocols and waits for up to timeout, or indefinitely if timeout is 0.
// It stops the hearsay node, so Members stops tracking the members that run hearsay. Messages are delivered until
// Shutdown.
func (m *Memberlist) Leave(timeout time.Duration) error {
	if m.hasLeft.Swap(true) || m.running.Err() != nil {
		return nil
	}
	defer m.reconcile(false)
	timeout = cmp.Or(max(timeout, 0), 1<<62) // a century
	ctx, cancel := context.WithTimeout(m.running, timeout)
	defer cancel()
	// hearsay's news would overtake the program's last broadcasts, and serf would report a failure instead of a leave.
	left, delay := make(chan error, 1), min(3*m.conf.GossipInterval, timeout/2, time.Second)*time.Duration(min(m.node.View().Len()-1, 1))
	time.AfterFunc(delay, func() { left <- m.node.Leave(ctx) })
	err, own := m.original.Leave(timeout), <-left
	if m.isBoth.Load() || errors.Is(own, hearsay.ErrLeft) {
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
	go func() { m.loops.Wait(); end() }()
	<-ended.Done()
	return m.original.Shutdown() // last, because a loop may call its Leave, which panics after this
}

var skippedStep = hearsay.Finding{Kind: "memberlist_step_skipped", Problem: "a step was skipped, so this node has switched its mode from alone to both",
	Remedy: "set HEARSAY_MEMBERLIST=both on all nodes for as long as one runs plain memberlist"}
var lateKey = hearsay.Finding{Kind: "memberlist_late_key", Problem: "the keyring received its first key after the start, so hearsay sends and accepts nothing",
	Remedy: "restart the program with the key"}

// review runs in each probe interval. It tells the operator how far the move is.
func (m *Memberlist) review(atStart Mode) {
	view, n := m.node.View(), map[string]float64{"plain": 0, "both": 0, "alone": 0, "without": 0, "unknown": 0}
	for _, shown := range m.roster.members() {
		if n[cmp.Or(string(shown.mode), "plain")]++; shown.mode == Both && !shown.isListed && m.isBoth.Load() {
			n["unknown"]++
		}
	}
	for known := range view.Members() {
		if _, ok := known.Service(serviceName); !ok && isPresent(known) {
			n["without"]++
		}
	}
	report, level := hearsay.Report{Gauges: n}, "INFO"
	line := fmt.Sprintf("members: %v plain, %v both, %v alone, %v without memberlist; %v unknown to memberlist", n["plain"], n["both"], n["alone"], n["without"], n["unknown"])
	if !m.followKeys() {
		report.Findings, level, line = []hearsay.Finding{lateKey}, "ERR", line+"; "+lateKey.Problem+": "+lateKey.Remedy
	} else if atStart == Alone && m.isBoth.Load() {
		report.Findings = []hearsay.Finding{skippedStep}
	}
	if m.node.Report("memberlist", report); line != m.lastLine && !m.hasLeft.Load() {
		m.lastLine = line
		m.logf(level, "%s", line)
	}
	// A dead member must not count for a majority if another process has its address, or this one its name.
	// It stays dead for one more interval: nodes that lack the news of its return keep a dropped member only with that status.
	for _, gone := range view.Changes(nil) { // Gone omits reaped members
		address, _ := gone.Service(serviceName)
		if gone.Status == hearsay.StatusDead && gone.ID != m.node.ID() &&
			(m.table.contact(address).isPlain || view.SharesAddress(gone) != "" || gone.ID == idOf(m.conf.Name, address)) {
			time.AfterFunc(m.conf.ProbeInterval, func() { _ = m.node.Forget(gone.ID) }) // it fails if that is done
		}
	}
}

// loggerOf returns the logger that the original would use.
func loggerOf(conf *memberlist.Config) *log.Logger {
	return cmp.Or(conf.Logger, log.New(cmp.Or(conf.LogOutput, io.Writer(os.Stderr)), "", log.LstdFlags))
}

// logf logs in the format of the original, from which programs read the level.
func (m *Memberlist) logf(level, format string, args ...any) {
	m.log.Printf("[%s] memberlist: hearsay: %s", level, fmt.Sprintf(format, args...))
}

type lineWriter func(line string) // receives the lines of a logger

func (w lineWriter) Write(b []byte) (int, error) { w(string(b)); return len(b), nil }
