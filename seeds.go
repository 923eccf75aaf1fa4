package hearsay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/hearsay-gossip/hearsay/discovery"
	"github.com/hearsay-gossip/hearsay/internal/node/address"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// seedStream separates the random numbers of seedWatch from those of the protocol,
// which use the same seed.
const seedStream = 0x5EED5

// resolveTimeout is the maximum duration of one call of a resolver.
const resolveTimeout = 30 * time.Second

// hintDelay is the time without a join after which the log explains how to start a cluster.
const hintDelay = time.Minute

// maxLoggedCauses limits the warnings about seeds between two times without a problem.
const maxLoggedCauses = 8

// seedWatch resolves the addresses of seeds for as long as the node runs. The join does not wait for it: until the resolver
// has given an address, the node contacts its saved members, and only does not start alone.
type seedWatch struct {
	node     *Node
	resolver discovery.Resolver
	interval time.Duration
	random   *rand.Rand

	// first is what the node knows of its seeds when it begins to join.
	first nodecore.Seeds
	// problem is the reason why the node cannot contact some seeds, or nil.
	problem atomic.Pointer[seedProblem]
	// logged has the causes that report has logged since there last was no problem. Only run uses it.
	logged []string
}

// SeedError returns the reason why this node cannot contact some of its seeds, with the
// remedy: a name does not resolve, the node does not listen on the address family of the seeds,
// or this host has no route to them. It returns nil if the node can send to all of them. It does
// not tell whether they answer.
func (n *Node) SeedError() error {
	if problem := n.seeds.problem.Load(); problem != nil {
		return problem.err
	}
	return nil
}

// routeTargets returns addresses of other nodes before the node runs: those of its seeds, as far as they resolve within
// routeTimeout. A node with saved members takes these rather than wait for names. IPv4 addresses come first, because the first
// one with a route decides at which address the node can be reached, and some members may have only IPv4.
func (w *seedWatch) routeTargets(ctx context.Context, saved []netip.AddrPort) []netip.AddrPort {
	targets := saved
	if len(saved) == 0 || discovery.IsStatic(w.resolver) {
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

// begin starts to contact the saved members and the known seeds. The first requests are sent when it returns. If the seeds are
// IP addresses to which the node can send, there is no goroutine.
func (w *seedWatch) begin(ctx context.Context) error {
	if discovery.IsStatic(w.resolver) {
		found, err := w.resolve(ctx)
		if err != nil {
			return err
		}
		w.first = nodecore.Seeds{Addresses: found.usable}
		if found.isFinal {
			w.logLeftOut(found.leftOut, "")
			return w.node.join(ctx, w.first)
		}
	}
	if err := w.node.join(ctx, w.first); err != nil {
		return err
	}
	w.node.goWhileRunning(func() { w.run(w.node.running) })
	return nil
}

// run resolves the seeds until ctx ends. If a resolver fails or returns no address, the
// node keeps the previous addresses, and run tries again earlier. It also tries again earlier
// if the node cannot send to all of them, or has not joined: then a name may still have the
// addresses of nodes that are gone. Each wait is a quarter longer than the last one, so a correct
// address is used after a fraction of the time for which it was missing.
func (w *seedWatch) run(ctx context.Context) {
	known := w.first
	logged := ""
	for retry := MinSeedInterval; ; {
		found, err := w.resolve(ctx)
		if ctx.Err() != nil {
			return
		}
		if len(found.usable) > 0 && !slices.Equal(found.usable, known.Addresses) {
			known = found.seeds()
			if w.node.join(ctx, known) != nil {
				return
			}
		}
		logged = w.logLeftOut(found.leftOut, logged)
		w.report(found.problem, err)
		isGood := err == nil && len(found.usable) > 0 && found.isFinal
		if isGood && discovery.IsStatic(w.resolver) {
			return
		}
		wait := w.interval
		if isGood && w.node.Joined() {
			retry = MinSeedInterval
		} else {
			wait = min(retry, w.interval)
			retry = wait * 5 / 4
		}
		select {
		case <-time.After(w.jitter(wait)):
		case <-ctx.Done():
			return
		}
	}
}

// resolve returns the seeds to which the node can send. err is the error of the resolver.
func (w *seedWatch) resolve(ctx context.Context) (found reachableSeeds, err error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	addresses, err := w.resolver.Resolve(ctx)
	return reachable(ctx, seedRoutes, w.node.transport.Info(), addresses), err
}

// report stores the present problem. It logs each cause once, and the end of the last one. An error of
// the resolver comes first, because the missing addresses may solve the other problem.
func (w *seedWatch) report(problem *seedProblem, resolverErr error) {
	if resolverErr != nil {
		unresolved := seedProblem{message: "some seeds not resolved, retrying", ended: "all seeds resolved again", err: resolverErr}
		if problem != nil {
			unresolved.addresses = problem.addresses
		}
		problem = &unresolved
	}
	last := w.problem.Swap(problem)
	log := w.node.Logger()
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
func (w *seedWatch) logLeftOut(leftOut []netip.AddrPort, logged string) string {
	text := address.Sample(leftOut)
	if text != logged && text != "" {
		w.node.log.Info("addresses of seeds left out: this node cannot send to them", "node", w.node.cfg.NodeID, "addresses", text)
	}
	return text
}

// explains reports whether a problem that is already logged is the reason why the seed at an
// address does not answer.
func (w *seedWatch) explains(address netip.AddrPort) bool {
	problem := w.problem.Load()
	return problem != nil && slices.Contains(problem.addresses, address)
}

// jitter returns a random duration from d/2 to 3d/2, so that nodes that start together
// do not query their name server together.
func (w *seedWatch) jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(w.random.Int64N(int64(d)))
}

// join passes the seeds to the protocol. The first call starts joining.
func (n *Node) join(ctx context.Context, seeds nodecore.Seeds) error {
	return n.driver().Do(ctx, func(now membership.Instant) error { return n.core.UpdateSeeds(now, seeds) })
}

// watchJoin waits until the node has joined. After hintDelay it logs how to start a cluster, and
// after Config.StartAloneAfter it starts one.
func (n *Node) watchJoin() {
	hint, alone := time.After(hintDelay), (<-chan time.Time)(nil)
	if limit := n.cfg.StartAloneAfter; limit > 0 {
		alone = time.After(limit)
	}
	log := n.Logger()
	for {
		select {
		case <-n.core.Joined():
			return
		case <-n.running.Done():
			return
		case <-hint:
			n.logHowToStart()
		case <-alone:
			log.Warn("no seed has answered in time, starting a cluster alone", "start_alone_after", n.cfg.StartAloneAfter)
			if err := n.core.StartCluster(n.running); err != nil && n.running.Err() == nil {
				log.Warn("cluster not started", "error", err)
			}
		}
	}
}

// logHowToStart logs the command that starts a cluster on this node. It needs the advertised address: the bound one
// is usually a wildcard. An observer cannot start a cluster, and a node whose seed has answered should not.
func (n *Node) logHowToStart() {
	var own, seed netip.AddrPort
	read := func(now membership.Instant) {
		own, seed = n.core.Advertised(), n.core.Coordinator.Condition(now).AnsweringSeed
	}
	// n.do would wait for the end of the node, which waits for this goroutine.
	if n.gossiper.Do(n.running, read) != nil {
		return
	}
	text := fmt.Sprintf("not joined after %v", hintDelay)
	if seed.IsValid() {
		problem, remedy := diagnosis.StalledJoin(seed)
		text += ": " + problem + "; " + remedy
	} else if own.IsValid() {
		text += ". If no other node of the cluster runs, or if the name of the seeds has only " +
			"addresses of nodes that are ready, start the cluster on one node: " + diagnosis.JoinCommand(own)
	}
	n.Logger().Warn(text)
}

// seedProblem is a reason why a node cannot contact some of its seeds.
type seedProblem struct {
	// message is the line of the log, and ended the line when the problem has ended.
	message, ended string
	err            error
	// addresses are the seeds without an answer because of the problem.
	addresses []netip.AddrPort
	// isPermanent: the settings of the node are the cause.
	isPermanent bool
}

// reachableSeeds selects the addresses of seeds to which the node can send.
type reachableSeeds struct {
	// usable are the seeds for the protocol. It is not empty if there is any seed.
	usable []netip.AddrPort
	// leftOut are seeds that the settings of the node exclude, or for whose address family this
	// host has no route, while it has one for the other family. A name often has addresses of both
	// families. The node does not wait for them, but contacts them as soon as there is a route.
	leftOut []netip.AddrPort
	// problem is nil if the node can send to all of usable.
	problem *seedProblem
	// isFinal: all routes exist, so the selection stays the same until the seeds change.
	isFinal bool
}

// seeds returns the selection for the protocol. No address is no answer: a name or a file is often empty while the cluster starts.
// Some addresses are, because the names of hosts that start later may not exist yet.
func (r reachableSeeds) seeds() nodecore.Seeds {
	return nodecore.Seeds{Addresses: r.usable, AreUnknown: len(r.usable) == 0}
}

// router is the part of an [address.Host] that knows its routes.
type router interface {
	Route(target netip.AddrPort) (netip.Addr, error)
}

// seedRoutes is a variable for tests.
var seedRoutes router = address.System{}

// reachable selects the seeds of found to which a node can send with a transport.
//
// The settings must permit the address: one socket must have its family, and no filter exclude it.
// If they permit no seed, usable contains all of them: without a seed, the node would start a
// cluster of its own.
//
// A socket for all addresses of the host also needs a route. A missing route can come later,
// for example at the start of the host. So the node waits for such a seed, unless the network is
// there and only lacks the address family of the seed.
func reachable(ctx context.Context, h router, info transport.Info, found []netip.AddrPort) reachableSeeds {
	var r reachableSeeds
	for _, seed := range found {
		if info.Reaches(seed.Addr()) {
			r.usable = append(r.usable, seed)
		} else {
			r.leftOut = append(r.leftOut, seed)
		}
	}
	switch {
	case len(found) == 0:
		return reachableSeeds{isFinal: true}
	case len(r.usable) == 0:
		return reachableSeeds{usable: found, problem: settingsProblem(info, found)}
	case !isBoundToAll(info):
		r.isFinal = true
		return r
	}
	return withRoutes(ctx, h, r)
}

// withRoutes looks for routes to the usable seeds of r.
func withRoutes(ctx context.Context, h router, r reachableSeeds) reachableSeeds {
	var unrouted []netip.AddrPort
	var hasRoute4, hasRoute6 bool // to other hosts
	for _, seed := range r.usable {
		switch _, err := h.Route(seed); {
		case err != nil:
			unrouted = append(unrouted, seed)
		case !seed.Addr().IsLoopback():
			hasRoute4, hasRoute6 = hasRoute4 || seed.Addr().Is4(), hasRoute6 || seed.Addr().Is6()
		}
	}
	r.isFinal = len(unrouted) == 0
	if r.isFinal || ctx.Err() != nil {
		return r
	}
	var waiting []netip.AddrPort
	for _, seed := range unrouted {
		isElsewhere := hasRoute4 && seed.Addr().Is6() || hasRoute6 && seed.Addr().Is4()
		if isElsewhere || seed.Addr().IsLoopback() && len(unrouted) < len(r.usable) {
			r.leftOut = append(r.leftOut, seed)
		} else {
			waiting = append(waiting, seed)
		}
	}
	r.usable = slices.DeleteFunc(r.usable, func(a netip.AddrPort) bool { return slices.Contains(r.leftOut, a) })
	if len(waiting) > 0 {
		r.problem = &seedProblem{
			message:   "no route to some seeds, retrying; check the network of this host",
			ended:     "routes to all seeds again",
			err:       fmt.Errorf("this host has no route to %s: check its network", address.Sample(waiting)),
			addresses: waiting,
		}
	}
	return r
}

// isBoundToAll reports whether a transport is bound to all addresses of the host.
func isBoundToAll(info transport.Info) bool {
	for _, part := range info.ByNetwork() {
		if part.LocalAddr.Addr().IsUnspecified() {
			return true
		}
	}
	return false
}

// settingsProblem describes seeds that the settings of the node exclude: by their address family
// or by a filter.
func settingsProblem(info transport.Info, seeds []netip.AddrPort) *seedProblem {
	problem := &seedProblem{
		message: "no seed can be reached, retrying", ended: "seeds can be reached again",
		err: familyError(info, seeds), addresses: seeds, isPermanent: true,
	}
	for network, part := range info.ByNetwork() {
		part.Filter = transport.Filter{}
		for _, seed := range seeds {
			if part.Reaches(seed.Addr()) {
				problem.err = fmt.Errorf("the settings %s.allow and %[1]s.deny exclude the seeds, such as %v: permit the addresses of all members", network, seed)
			}
		}
	}
	return problem
}

// familyError names the setting that gives the node a socket for the address family of its seeds.
func familyError(info transport.Info, seeds []netip.AddrPort) error {
	bound, other := info.LocalAddr, netip.IPv6Unspecified()
	has, needs := "IPv6", "IPv4"
	if bound.Addr().Is4() {
		has, needs = needs, has
	}
	isLocal := func(a netip.AddrPort) bool { return a.Addr().IsLoopback() }
	if isLocal(bound) && !slices.ContainsFunc(seeds, func(a netip.AddrPort) bool { return !isLocal(a) }) {
		other = seeds[0].Addr()
	}
	return fmt.Errorf("the node listens on %v and has only %s, but the seeds have only %s, such as %s: set %s.listen to %v",
		bound, has, needs, seeds[0], info.Networks[0], netip.AddrPortFrom(other, bound.Port()))
}
