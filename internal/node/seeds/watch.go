package seeds

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/transport"
)

// seedStream separates the random numbers of Watch from those of the protocol,
// which use the same seed.
const seedStream = 0x5EED5

// routeTimeout is the maximum time that hearsay.Start spends on the names of seeds. It resolves
// them only if it needs the route to a seed to find the node's own address.
const routeTimeout = 3 * time.Second

// resolveTimeout is the maximum duration of one call of a resolver.
const resolveTimeout = 30 * time.Second

// maxLoggedCauses limits the warnings about seeds between two times without a problem.
const maxLoggedCauses = 8

// Config is what a [Watch] needs of its node.
type Config struct {
	Resolver discovery.Resolver
	// Interval is the time between two resolutions, and MinInterval that before the first retry.
	Interval, MinInterval time.Duration
	RandomSeed            [2]uint64
	Transport             transport.Transport
	Routes                Router
	NodeID                string
	Log                   *slog.Logger
	// Join passes the seeds to the protocol. The first call starts joining.
	Join      func(context.Context, nodecore.Seeds) error
	HasJoined func() bool
	// Go starts a goroutine, whose context ends with the node.
	Go func(func(context.Context))
}

// Watch resolves the addresses of seeds for as long as the node runs. The join does not wait for it: until the resolver
// has given an address, the node contacts its saved members, and only does not start alone.
type Watch struct {
	cfg    Config
	random *rand.Rand
	// hurry ends the wait for the next resolution.
	hurry chan struct{}

	// first is what the node knows of its seeds when it begins to join.
	first nodecore.Seeds
	// problem is the reason why the node cannot contact some seeds, or nil.
	problem atomic.Pointer[seedProblem]
	// logged has the causes that report has logged since there last was no problem. Only run uses it.
	logged []string
}

// NewWatch returns a watch that has not begun.
func NewWatch(cfg Config) *Watch {
	return &Watch{
		cfg:    cfg,
		random: rand.New(rand.NewPCG(cfg.RandomSeed[0], cfg.RandomSeed[1]^seedStream)),
		hurry:  make(chan struct{}, 1),
		first:  nodecore.Seeds{AreUnknown: true},
	}
}

// ResolveNow begins the next resolution without waiting for its time, or for its result.
func (w *Watch) ResolveNow() {
	select {
	case w.hurry <- struct{}{}:
	default: // one is due already
	}
}

// Err returns the reason why the node cannot contact some of its seeds, or nil.
func (w *Watch) Err() error {
	if problem := w.problem.Load(); problem != nil {
		return problem.err
	}
	return nil
}

// Usable returns those of the addresses that the node should contact. It fails if the node's settings exclude them all.
func (w *Watch) Usable(ctx context.Context, addresses []netip.AddrPort) ([]netip.AddrPort, error) {
	found := reachable(ctx, w.cfg.Routes, w.cfg.Transport.Info(), addresses)
	if problem := found.problem; problem != nil && problem.isPermanent {
		return nil, problem.err
	}
	return found.usable, nil
}

// RouteTargets returns addresses of other nodes before the node runs: those of its seeds, as far as they resolve within
// routeTimeout. A node with saved members takes these rather than wait for names. IPv4 addresses come first, because the first
// one with a route decides at which address the node can be reached, and some members may have only IPv4.
func (w *Watch) RouteTargets(ctx context.Context, saved []netip.AddrPort) []netip.AddrPort {
	targets := saved
	if len(saved) == 0 || discovery.IsStatic(w.cfg.Resolver) {
		ctx, cancel := context.WithTimeout(ctx, routeTimeout)
		defer cancel()
		found, _ := w.resolve(ctx) // run resolves again and logs errors
		w.first = found.seeds()
		targets = found.usable
	}
	byFamily := slices.Clone(targets)
	slices.SortStableFunc(byFamily, func(a, b netip.AddrPort) int { return a.Addr().BitLen() - b.Addr().BitLen() })
	return byFamily
}

// Begin starts to contact the saved members and the known seeds. The first requests are sent when it returns. If the seeds are
// IP addresses to which the node can send, there is no goroutine.
func (w *Watch) Begin(ctx context.Context) error {
	if discovery.IsStatic(w.cfg.Resolver) {
		found, err := w.resolve(ctx)
		if err != nil {
			return err
		}
		w.first = nodecore.Seeds{Addresses: found.usable}
		if found.isFinal {
			w.logLeftOut(found.leftOut, "")
			return w.cfg.Join(ctx, w.first)
		}
	}
	if err := w.cfg.Join(ctx, w.first); err != nil {
		return err
	}
	w.cfg.Go(w.run)
	return nil
}

// run resolves the seeds until ctx ends. If a resolver fails or returns no address, the
// node keeps the previous addresses, and run tries again earlier. It also tries again earlier
// if the node cannot send to all of them, or has not joined: then a name may still have the
// addresses of nodes that are gone. Each wait is a quarter longer than the last one, so a correct
// address is used after a fraction of the time for which it was missing.
func (w *Watch) run(ctx context.Context) {
	known := w.first
	logged := ""
	for retry := w.cfg.MinInterval; ; {
		found, err := w.resolve(ctx)
		if ctx.Err() != nil {
			return
		}
		if len(found.usable) > 0 && !slices.Equal(found.usable, known.Addresses) {
			known = found.seeds()
			if w.cfg.Join(ctx, known) != nil {
				return
			}
		}
		logged = w.logLeftOut(found.leftOut, logged)
		w.report(found.problem, err)
		isGood := err == nil && len(found.usable) > 0 && found.isFinal
		if isGood && discovery.IsStatic(w.cfg.Resolver) {
			return
		}
		wait := w.cfg.Interval
		if isGood && w.cfg.HasJoined() {
			retry = w.cfg.MinInterval
		} else {
			wait = min(retry, w.cfg.Interval)
			retry = wait * 5 / 4
		}
		select {
		case <-time.After(w.jitter(wait)):
		case <-w.hurry: // resolve again at once
		case <-ctx.Done():
			return
		}
	}
}

// resolve returns the seeds to which the node can send. err is the error of the resolver.
func (w *Watch) resolve(ctx context.Context) (found reachableSeeds, err error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	addresses, err := w.cfg.Resolver.Resolve(ctx)
	return reachable(ctx, w.cfg.Routes, w.cfg.Transport.Info(), addresses), err
}

// report stores the present problem. It logs each cause once, and the end of the last one. An error of
// the resolver comes first, because the missing addresses may solve the other problem.
func (w *Watch) report(problem *seedProblem, resolverErr error) {
	if resolverErr != nil {
		unresolved := seedProblem{message: "some seeds not resolved, retrying", ended: "all seeds resolved again", err: resolverErr}
		if problem != nil {
			unresolved.addresses = problem.addresses
		}
		problem = &unresolved
	}
	last := w.problem.Swap(problem)
	log := w.cfg.Log.With("node", w.cfg.NodeID)
	if problem == nil {
		w.logged = nil
		if last != nil {
			log.Info(last.ended)
		}
		return
	}
	cause := problem.err.Error()
	if resolverErr != nil {
		cause = withoutNumbers(cause)
	}
	if len(w.logged) < maxLoggedCauses && !slices.Contains(w.logged, cause) {
		w.logged = append(w.logged, cause)
		log.Warn(problem.message, "error", problem.err.Error())
	}
}

// withoutNumbers removes what differs between the errors of two attempts that fail for the same reason, such as the source
// port of a query and the address of the name server.
func withoutNumbers(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}

// logLeftOut logs the addresses that the node does not contact, if they differ from logged. It
// returns them as text.
func (w *Watch) logLeftOut(leftOut []netip.AddrPort, logged string) string {
	text := address.Sample(leftOut)
	if text != logged && text != "" {
		w.cfg.Log.Info("addresses of seeds left out: this node cannot send to them", "node", w.cfg.NodeID, "addresses", text)
	}
	return text
}

// Explains reports whether a problem that is already logged is the reason why the seed at an
// address does not answer.
func (w *Watch) Explains(address netip.AddrPort) bool {
	problem := w.problem.Load()
	return problem != nil && slices.Contains(problem.addresses, address)
}

// jitter returns a random duration from d/2 to 3d/2, so that nodes that start together
// do not query their name server together.
func (w *Watch) jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(w.random.Int64N(int64(d)))
}
