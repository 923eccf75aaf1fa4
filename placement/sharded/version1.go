package sharded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// version1 serves the members of release 0.2, which send ShardPush to Path, and forward requests without a proof. In that
// protocol nobody pulls. Each member pushes its copy to the holder, and asks whether it may drop it.
type version1 struct{ s *Service }

// resultHeader is in the requests that a member passes on, and in the answers for version 1 members.
const resultHeader = "Hearsay-Sharded"

// Values of resultHeader.
const (
	resultRequest     = "request"
	resultDone        = "done"
	resultMoved       = "moved"       // the member does not hold the key, and has done nothing
	resultUnconfirmed = "unconfirmed" // the change may be lost
)

const (
	// The limits of a ShardPush.
	maxPushBytes   = MaxBytes + 2<<20
	maxPushEntries = 10_000
	// receiveTimeout limits the time for which a push waits until the shard is free.
	receiveTimeout = 2 * time.Second
	// maxClockLead is how far the tokens and times of a version 1 member may be ahead of what this member knows.
	maxClockLead = time.Hour
	forMembers   = "this path is for the other members of the cluster"
)

// v1MembersAt returns the version 1 members that may send from the address of a request.
func (v *version1) v1MembersAt(r *http.Request) (ids []string) {
	source, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || v.s.config.RequireProof {
		return nil
	}
	isSource := func(published netip.Addr) bool {
		a, b := published.Unmap().WithZone(""), source.Addr().Unmap().WithZone("")
		return a == b || a.IsLoopback() && b.IsLoopback()
	}
	for _, m := range v.s.topology.Load().others {
		service, hasService := m.Service(v.s.config.Service)
		if m.isV1() && hasService && (isSource(service.Addr()) ||
			slices.ContainsFunc(m.Endpoints, func(e hearsay.Endpoint) bool { return isSource(e.Address.Addr()) })) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// acceptUnproven is accept for a request that claims to come from a version 1 member.
func (v *version1) acceptUnproven(w http.ResponseWriter, r *http.Request, serve func(*request) *answer) {
	s := v.s
	if len(v.v1MembersAt(r)) == 0 {
		w.Header().Set(resultHeader, resultMoved) // a member that is not known here yet tries again
		http.Error(w, "the header "+resultHeader+" is for the members of the cluster: remove it", http.StatusMisdirectedRequest)
		return
	}
	body, free, a := s.web.readContent(r, s.config.MaxBody, &s.memberBodies)
	result := resultDone
	if a == nil {
		defer free()
		q := s.web.newRequest(asFromClient(r, nil), body, fromV1)
		a = serve(q)
		if q.problem != nil {
			a, result = newAnswer(), resultMoved
			if errors.Is(q.problem, ErrUnconfirmed) {
				result = resultUnconfirmed
			}
			a.status = http.StatusMisdirectedRequest
		}
	}
	a.header.Set(resultHeader, result)
	a.writeTo(w)
}

// requestUnproven sends a request to a version 1 member.
func (v *version1) requestUnproven(ctx context.Context, to *member, r *http.Request) (*answer, error) {
	if v.s.config.RequireProof {
		return nil, &refusal{isFinal: true, text: fmt.Sprintf("%s cannot prove who it is, and Config.RequireProof is set on %s: upgrade or stop %[1]s", to.ID, v.s.node.ID())}
	}
	if r.Header["Accept-Encoding"] == nil {
		r.Header.Set("Accept-Encoding", "identity") // else a transport may ask for gzip, and unpack it
	}
	return v.s.web.request(ctx, to, r, MaxBytes)
}

// v1Peer is a member that speaks version 1.
type v1Peer struct {
	*version1
	member *member
}

func (p v1Peer) forward(ctx context.Context, op *shardedv1.Operation, q *request) error {
	r, err := q.outgoing(ctx)
	if err != nil {
		return err
	}
	a, err := p.requestUnproven(ctx, p.member, r)
	if err != nil {
		return err
	}
	switch result := a.header.Get(resultHeader); {
	case result == resultMoved:
		return refusef("%s does not hold the key", p.member.ID)
	case result == resultUnconfirmed:
		return ErrUnconfirmed
	case result != resultDone && op != nil: // only answers for a key are marked
		return inDoubt(refusef("something other than the service of %s has answered at its address, with %d", p.member.ID, a.status))
	}
	removeHopHeaders(a.header)
	q.answer, q.served = a, p.member.Claims
	return nil
}

func (p v1Peer) call(_ context.Context, _ *shardedv1.Operation, k *keyRequest) error {
	return k.refuseWithoutCalls(p.member.ID)
}

// push sends a ShardPush. It leaves out the keys that the member cannot decode, and returns them with those that it refuses.
func (v *version1) push(ctx context.Context, sh *shard, to *member, p *shardedv1.ShardPush) (reply *shardedv1.ShardReply, refused []shardedv1.KeyProblem, err error) {
	s := v.s
	all := p.Entries
	p.Entries = nil
	for _, e := range all {
		if utf8.Valid(e.Key) {
			p.Entries = append(p.Entries, e)
		} else if !e.IsDeleted { // no member can have given it the data
			refused = append(refused, shardedv1.KeyProblem{Key: e.Key, Fence: e.Fence, Time: e.Time, Reason: "it is not UTF-8: upgrade " + to.ID, IsFinal: true})
		}
	}
	sh.mu.Lock()
	p.Sender, p.Shard, p.Copy, p.MayRefuse, p.IsLast = s.node.ID(), uint32(sh.number), sh.copyNumber(to.ID), true, p.IsLast && len(refused) == 0
	if p.ReceiverCopy != 0 {
		p.Digest = sh.digest()
	}
	sh.mu.Unlock()
	ctx, cancel := s.node.WithTimeout(ctx, syncTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.web.path(), bytes.NewReader(p.AppendTo(nil)))
	if err != nil {
		return nil, nil, err
	}
	a, err := v.requestUnproven(ctx, to, r)
	reply = (&shardedv1.ShardReply{})
	switch {
	case err != nil:
		return nil, nil, err
	case a.status == http.StatusNotFound:
		return nil, nil, fmt.Errorf("its HTTP server does not know %s: register the service there, at sharded.Path", s.web.path())
	case a.status != http.StatusOK || reply.Unmarshal(a.body) != nil || reply.Copy == 0:
		return nil, nil, fmt.Errorf("%d: %.200q", a.status, bytes.TrimSpace(a.body))
	}
	problems := map[int]error{}
	for _, i := range reply.Refused {
		problems[int(i)] = fmt.Errorf("Store.Load has failed on %s: see its log", to.ID)
	}
	return reply, append(refused, problemsOf(p.Entries, problems)...), nil
}

// sync uses the number of the member's copy as the session.
func (p v1Peer) sync(ctx context.Context, sh *shard, m *shardedv1.Sync, isServing bool) (*shardedv1.SyncReply, error) {
	if m.IsDismissal { // the member asks by itself
		return &shardedv1.SyncReply{Session: m.Session}, nil
	}
	reply, refused, err := p.push(ctx, sh, p.member, &shardedv1.ShardPush{
		ReceiverCopy: m.Session, Entries: m.Entries, IsLast: m.IsLast || m.Session == 0, Digest: m.Digest, IsHolder: isServing, Take: m.Take,
	})
	if err != nil {
		return nil, err
	}
	return &shardedv1.SyncReply{Session: reply.Copy, Refused: refused, State: &shardedv1.CopyState{IsEqual: reply.IsEqual, IsEmpty: true}}, nil
}

// giveToV1 starts to push the copy of this member if a version 1 member is the first owner and lacks it, or if this member
// should drop it. The caller holds sh.mu.
func (sh *shard) giveToV1(top *topology) {
	s := sh.s
	to := top.member(top.first(sh.number))
	if to == nil || !to.isV1() || !sh.hasCopy || sh.term != nil {
		sh.givenTo = nil
		return
	}
	if sh.isGiving || sh.givenTo == to.process && sh.givenIn == top.lapses && top.isOwner(sh.number, top.self) {
		return
	}
	sh.isGiving = true
	s.node.Go(func() {
		err := sh.give(to)
		if err != nil {
			_ = s.pause(s.ctx, maxRequestRetryInterval, nil) // the next check tries again
		}
		sh.mu.Lock()
		defer sh.mu.Unlock()
		sh.isGiving = false
		if err == nil {
			sh.givenTo, sh.givenIn = to.process, top.lapses
		}
		s.wake()
	})
}

// give pushes the copy to a version 1 member. Unless this member is an owner, it then drops it, as soon as that member allows.
func (sh *shard) give(to *member) error {
	s := sh.s
	sh.mu.Lock()
	digest, end, session := sh.digest(), sh.changes, sh.session
	sh.mu.Unlock()
	isKept := func() bool { // the caller holds sh.mu
		top := s.topology.Load()
		return top.isOwner(sh.number, top.self) || top.first(sh.number) != to.ID || sh.term != nil || sh.session != session
	}
	reply, _, err := s.version1.push(s.ctx, sh, to, &shardedv1.ShardPush{IsLast: true, Digest: digest})
	if err != nil {
		return err
	}
	receiver, sent := reply.Copy, uint64(0)
	if reply.IsEqual {
		sent = end
	}
	for wait := retryInterval; sent < end || !reply.MayDrop; {
		if sent == end {
			sh.mu.Lock()
			isOver := isKept()
			sh.mu.Unlock()
			if isOver || s.pause(s.ctx, wait, nil) != nil {
				return nil
			}
			wait = min(2*wait, maxRetryInterval)
		}
		if sent, reply, err = sh.giveNext(to, receiver, sent, end); err != nil {
			return err
		}
	}
	if err := s.enter(s.ctx, &sh.access, exclusive); err != nil {
		return err
	}
	defer sh.access.leave(exclusive)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if !isKept() {
		sh.drop()
	}
	return nil
}

// giveNext pushes the next changes up to end to a copy of a version 1 member, and returns the last one.
func (sh *shard) giveNext(to *member, receiver, sent, end uint64) (uint64, *shardedv1.ShardReply, error) {
	s := sh.s
	if err := s.enter(s.ctx, &s.moves, batchBytes); err != nil {
		return 0, nil, err
	}
	defer s.moves.leave(batchBytes)
	if err := s.enter(s.ctx, &sh.access, shared); err != nil {
		return 0, nil, err
	}
	c := s.newCollector(maxBatchEntries, true)
	sent = c.addChanges(sh, sent, end, false)
	sh.access.leave(shared)
	reply, refused, err := s.version1.push(s.ctx, sh, to, &shardedv1.ShardPush{ReceiverCopy: receiver, Entries: c.entries, IsLast: sent == end && len(c.problems) == 0})
	refused = append(refused, c.problems...)
	if len(refused) > 0 {
		err = s.keyFailed(string(refused[0].Key), errors.New(refused[0].Reason))
	} else if err == nil && reply.Copy != receiver {
		err = errors.New("it has dropped its replica")
	}
	return sent, reply, err
}

// servePush handles a request without a proof at Path.
func (v *version1) servePush(w http.ResponseWriter, r *http.Request) {
	s := v.s
	senders := v.v1MembersAt(r)
	if len(senders) == 0 {
		http.Error(w, forMembers, http.StatusForbidden)
		return
	}
	body, _, problem := s.web.readBody(r, maxPushBytes, nil)
	if problem != nil {
		problem.writeTo(w)
		return
	}
	m := &shardedv1.ShardPush{}
	switch err := m.UnmarshalLimits(body, wire.Limits{Items: maxPushEntries}); {
	case err != nil || m.Shard >= uint32(len(s.all)) || m.Sender == "":
		http.Error(w, forMembers, http.StatusBadRequest)
		return
	case !slices.Contains(senders, m.Sender):
		http.Error(w, forMembers, http.StatusForbidden)
		return
	}
	ctx, cancel := s.node.WithTimeout(r.Context(), receiveTimeout)
	defer cancel()
	reply, err := s.all[m.Shard].receivePush(ctx, m)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_, _ = w.Write(reply.AppendTo(nil))
}

// checkClock returns an error if a push has a token or time that no member can have. Later ones could not replace it.
func (v *version1) checkClock(m *shardedv1.ShardPush) error {
	fence := max(uint64(v.s.clock.now().latest.Add(maxClockLead).UnixMilli()), v.s.topology.Load().greatestFence)
	limit := min(fence, maxVersion/1000)*1000 + uint64(maxClockLead.Microseconds())
	if m.Take > fence || slices.ContainsFunc(m.Entries, func(e shardedv1.ShardEntry) bool { return e.Fence > fence || e.Time > limit }) {
		return fmt.Errorf("a version is impossible, because it is more than %v ahead: correct the clocks of %s and %s", maxClockLead, m.Sender, v.s.node.ID())
	}
	return nil
}

// receivePush merges a push of a version 1 member into the own copy.
func (sh *shard) receivePush(ctx context.Context, m *shardedv1.ShardPush) (*shardedv1.ShardReply, error) {
	s := sh.s
	if err := errors.Join(sh.checkEntries(m.Entries), s.version1.checkClock(m)); err != nil {
		return nil, err
	}
	if _, isValid := s.inside.Lease(sh.number); isValid && m.IsHolder {
		return nil, errTwoHolders
	}
	if err := s.enter(ctx, &sh.access, exclusive); err != nil {
		return nil, fmt.Errorf("the shard is in use: %w", err)
	}
	refused, _ := sh.merge(m.Entries, inside.NoLimit)
	sh.mu.Lock()
	sh.renumberCopy(m)
	reply := &shardedv1.ShardReply{Copy: sh.copyNumber(m.Sender), IsEqual: m.IsLast && m.Digest == sh.digest()}
	hasAll := reply.IsEqual || m.IsLast && m.ReceiverCopy == reply.Copy && len(refused) == 0
	if hasAll && (m.IsHolder || m.Take > 0) && s.inside.InContact() {
		sh.setComplete(s.node.Contact().Lapses)
	}
	t, change := sh.term, sh.changes
	sh.review()
	sh.mu.Unlock()
	sh.access.leave(exclusive)
	if err := s.disk.flush(ctx); err != nil {
		return nil, err
	}
	for i := range m.Entries {
		if err := refused[i]; err != nil {
			if err = s.keyFailed(string(m.Entries[i].Key), err); !m.MayRefuse {
				return nil, err
			}
			reply.Refused = append(reply.Refused, uint32(i))
		}
	}
	if m.Take > 0 && hasAll {
		s.shards.Take(sh.number, m.Take)
	}
	if t != nil && !m.IsHolder {
		reply.MayDrop = t.mayDrop(ctx, m.Sender, change)
	}
	return reply, nil
}

// copyNumber returns the number of the own copy for a version 1 member. The caller holds sh.mu.
func (sh *shard) copyNumber(id string) uint64 {
	if sh.copyNumbers == nil {
		sh.copyNumbers = map[string]uint64{}
	}
	if sh.copyNumbers[id] == 0 {
		sh.copyNumbers[id] = sh.s.newNumber()
	}
	return sh.copyNumbers[id]
}

// renumberCopy makes sure that no two pushes for an unknown or earlier copy get the same number in their replies. A version 1
// member can have two in flight. It would learn the number from the first reply, and conclude from the second that this copy has
// all its entries. A new number makes it start again instead. The caller holds sh.mu.
func (sh *shard) renumberCopy(m *shardedv1.ShardPush) {
	if m.ReceiverCopy != sh.copyNumbers[m.Sender] {
		delete(sh.copyNumbers, m.Sender)
	}
}

// mayDrop reports whether a version 1 member may drop its copy, from which the changes up to one may have come.
func (t *term) mayDrop(ctx context.Context, id string, change uint64) bool {
	sh := t.shard
	mayDismiss := func() bool {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		return sh.term == t && t.mayDismiss(id, t.s.topology.Load())
	}
	if !mayDismiss() || t.awaitConfirmed(ctx, "", change) != nil || !mayDismiss() {
		return false
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if f := t.follower(id); f != nil {
		f.noteDismissal(t.s.node.Now())
	}
	return true
}
