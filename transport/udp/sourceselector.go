package udp

import (
	"crypto/rand"
	"encoding/binary"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/bind"
)

// sourceSelector chooses the source address of datagrams on a host with several addresses. The system may choose another one
// than the node advertises. A peer's filter may admit either or both, and a peer on another network may have no route to the
// advertised one. So the selector finds out for each peer what works.
//
// A trial is an extra probe from one address, whose ack shows that the address works in both directions.
// Datagrams leave from the advertised address while its trials succeed, or else from the system's while those do.
// Without either, each datagram leaves from both. The system's is first, because a peer answers the copy that it gets first.
//
// Transport.Send asks for a plan, and Poll passes on the acks. A sourceSelector is safe for concurrent use.
type sourceSelector struct {
	// bound is the address of the socket.
	bound netip.Addr
	// advertised is LocalNode.Advertised. It is nil if the node cannot choose sources.
	advertised func(network string) netip.AddrPort
	// isSecondSource is bind.IsSecondSource, or another function in tests.
	isSecondSource func(advertised netip.Addr, target netip.AddrPort) (bool, error)
	// hasChoice is true while a path may have two sources. Until then, only probes and joins take the lock.
	hasChoice atomic.Bool

	mu sync.Mutex
	// paths has the targets of the last proofLifetime, or up to twice that.
	paths map[netip.AddrPort]*path
	// open has the trials without an ack, by their sequence numbers.
	open map[uint32]*trial
	// sweptAt is when unused paths were last removed.
	sweptAt time.Time
}

const (
	// routeLifetime is the time after which the system is asked again, because addresses come and go.
	routeLifetime = 10 * time.Second
	// trialInterval is the least time between two trials of an address, and the time after which one has failed.
	trialInterval = time.Second
	// proofLifetime is how long an ack counts. A firewall may have admitted the trial only as an answer, and Linux keeps
	// such a permission for 30 s.
	proofLifetime = 20 * time.Second
	// maxPaths bounds the memory. Further targets get the system's source.
	maxPaths = 1 << 14
)

// path is what is known about the sources for one target.
type path struct {
	// second is the advertised address if the host can use it and would choose another one. Otherwise it is the zero value.
	second netip.Addr
	// routedAt is when the system was asked for that.
	routedAt time.Time
	// triedAt is the time of the last trials.
	triedAt time.Time
	// ofSecond and ofSystem are the trials of the two sources.
	ofSecond, ofSystem trial
	// systemUsedAt is when the last datagram has left from the system's source.
	systemUsedAt time.Time
}

// trial tells whether a target answers one source.
type trial struct {
	// sequence is in all probes since the last ack. It is 0 if there are none.
	sequence uint32
	// askedAt is the time of the first of these probes.
	askedAt time.Time
	// answeredAt is the time of the last ack.
	answeredAt time.Time
}

func (t *trial) hasSucceeded(now time.Time) bool {
	isOverdue := t.sequence != 0 && now.Sub(t.askedAt) >= trialInterval
	return !isOverdue && now.Sub(t.answeredAt) < proofLifetime
}

// sourcePlan tells how to send one envelope. The zero value sends it once, from the system's source.
type sourcePlan struct {
	// second is the advertised address.
	second netip.Addr
	// use tells which addresses the envelope leaves from.
	use sourceUse
	// secondTrial and systemTrial are the sequence numbers of the trials to send with it, or 0.
	secondTrial, systemTrial uint32
}

type sourceUse uint8

const (
	useSystem sourceUse = iota
	useSecond
	useBoth
)

// concerns reports whether an envelope needs a plan. Each peer gets joins or probes, so these suffice to notice a choice.
func (s *sourceSelector) concerns(e *hearsayv1.Envelope) bool {
	if s.advertised == nil {
		return false
	}
	return e.Probe != 0 || e.Join != nil || e.JoinAck != nil || s.hasChoice.Load()
}

// plan returns the plan for an envelope that is about to be sent.
func (s *sourceSelector) plan(out transport.Outbound, now time.Time) sourcePlan {
	advertised := s.advertised(NetworkName).Addr()
	if !bind.MayChooseSource(s.bound, advertised, out.Target.Addr()) {
		return sourcePlan{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.pathTo(out.Target, advertised, now)
	if p == nil || p.second != advertised {
		return sourcePlan{}
	}
	plan := sourcePlan{second: p.second, use: useBoth}
	switch {
	case p.ofSecond.hasSucceeded(now):
		plan.use = useSecond
	case p.ofSystem.hasSucceeded(now):
		plan.use = useSystem
	}
	if permitsTrial(out) && now.Sub(p.triedAt) >= trialInterval {
		p.triedAt = now
		if p.ofSecond.sequence != 0 { // the last one has failed
			plan.systemTrial = s.begin(&p.ofSystem, now)
		}
		plan.secondTrial = s.begin(&p.ofSecond, now)
	}
	if plan.use != useSecond {
		p.systemUsedAt = now
	}
	return plan
}

// permitsTrial reports whether an envelope goes to the address in a member's record, as probes and calls do. A member takes
// each probe for proof that others reach it there. A request for the member list goes to the source of an answer instead.
func permitsTrial(out transport.Outbound) bool {
	isProbe := out.Envelope.Probe != 0 && out.Envelope.Listing == nil
	isCall := out.Class == transport.ClassCall || out.Class == transport.ClassBulk
	return out.ExpectedID != "" && (isProbe || isCall)
}

// pathTo returns the path to a target with a current route, or nil if there is no room for it. s.mu is held.
func (s *sourceSelector) pathTo(target netip.AddrPort, advertised netip.Addr, now time.Time) *path {
	if now.Sub(s.sweptAt) >= proofLifetime {
		s.sweep(now)
	}
	p := s.paths[target]
	if p == nil {
		if len(s.paths) >= maxPaths {
			return nil
		}
		p = new(path)
		s.paths[target] = p
	}
	if now.Sub(p.routedAt) < routeLifetime {
		return p
	}
	isSecond, err := s.isSecondSource(advertised, target)
	switch {
	case err != nil: // the last result stands
	case !isSecond:
		s.reset(p, netip.Addr{})
	case p.second != advertised:
		s.reset(p, advertised)
		s.hasChoice.Store(true)
	}
	p.routedAt = now
	return p
}

// reset forgets the trials of a path. s.mu is held.
func (s *sourceSelector) reset(p *path, second netip.Addr) {
	delete(s.open, p.ofSecond.sequence)
	delete(s.open, p.ofSystem.sequence)
	*p = path{second: second}
}

// sweep removes the paths that are not in use. s.mu is held.
func (s *sourceSelector) sweep(now time.Time) {
	if s.paths == nil {
		s.paths, s.open = make(map[netip.AddrPort]*path), make(map[uint32]*trial)
	}
	hasChoice := false
	for target, p := range s.paths {
		if now.Sub(p.routedAt) >= routeLifetime+proofLifetime {
			s.reset(p, netip.Addr{})
			delete(s.paths, target)
		}
		hasChoice = hasChoice || p.second.IsValid()
	}
	s.hasChoice.Store(hasChoice)
	s.sweptAt = now
}

// begin returns the sequence number for the next probe of a trial. s.mu is held.
func (s *sourceSelector) begin(t *trial, now time.Time) uint32 {
	for t.sequence == 0 {
		var random [4]byte
		_, _ = rand.Read(random[:]) // never fails
		sequence := binary.BigEndian.Uint32(random[:])
		if sequence != 0 && s.open[sequence] == nil {
			t.sequence, t.askedAt = sequence, now
			s.open[sequence] = t
		}
	}
	return t.sequence
}

// noteAcks looks for the acks of trials. The protocol ignores them, as it does late acks.
func (s *sourceSelector) noteAcks(arrived []transport.Inbound, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, in := range arrived {
		if in.Envelope == nil {
			continue
		}
		if t := s.open[in.Envelope.Ack]; t != nil {
			delete(s.open, t.sequence)
			*t = trial{answeredAt: now}
		}
	}
}

// mayBeRejected reports whether a firewall may have rejected one of the two sources. That looks like a closed port.
func (s *sourceSelector) mayBeRejected(target netip.AddrPort, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.paths[target]
	return p != nil && p.second.IsValid() && now.Sub(p.systemUsedAt) < 2*trialInterval
}
