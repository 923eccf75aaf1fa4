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

// This file has all that concerns released members, which speak version 1: ShardPush at Path, and forwarded requests without a
// proof. In version 1 nobody pulls. Each member pushes its copy to the holder, and asks whether it may drop it.

// resultHeader is in the requests that a member passes on, and in the answers for released members.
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
	// maxClockLead is how far the tokens and times of a released member may be ahead of what this member knows.
	maxClockLead = time.Hour
	forMembers   = "this path is for the other members of the cluster"
)

// releasedAt returns the released members that may send from the address of a request.
func (s *Service) releasedAt(r *http.Request) (ids []string) {
	source, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || s.config.RequireProof {
		return nil
	}
	isSource := func(published netip.Addr) bool {
		a, b := published.Unmap().WithZone(""), source.Addr().Unmap().WithZone("")
		return a == b || a.IsLoopback() && b.IsLoopback()
	}
	for _, m := range s.world.Load().others {
		service, hasService := m.Service(s.config.Service)
		if m.isReleased() && hasService && (isSource(service.Addr()) ||
			slices.ContainsFunc(m.Endpoints, func(e hearsay.Endpoint) bool { return isSource(e.Address.Addr()) })) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// acceptUnproven is accept for a request that claims to come from a released member.
func (s *Service) acceptUnproven(w http.ResponseWriter, r *http.Request, serve func(*request) *answer) {
	if len(s.releasedAt(r)) == 0 {
		w.Header().Set(resultHeader, resultMoved) // a member that is not known here yet tries again
		http.Error(w, "the header "+resultHeader+" is for the members of the cluster: remove it", http.StatusMisdirectedRequest)
		return
	}
	body, free, a := s.readContent(r, s.config.MaxBody, &s.memberBodies)
	result := resultDone
	if a == nil {
		defer free()
		q := s.newRequest(asFromClient(r, nil), body, fromReleased)
		if a = serve(q); q.problem != nil {
			if a, result = newAnswer(), resultMoved; errors.Is(q.problem, ErrUnconfirmed) {
				result = resultUnconfirmed
			}
			a.status = http.StatusMisdirectedRequest
		}
	}
	a.header.Set(resultHeader, result)
	a.writeTo(w)
}

// requestUnproven sends a request to a released member.
func (s *Service) requestUnproven(ctx context.Context, to *member, r *http.Request) (*answer, error) {
	if s.config.RequireProof {
		return nil, &refusal{isFinal: true, text: fmt.Sprintf("%s cannot prove who it is, and Config.RequireProof is set on %s: upgrade or stop %[1]s", to.ID, s.node.ID())}
	}
	if r.Header["Accept-Encoding"] == nil {
		r.Header.Set("Accept-Encoding", "identity") // else a transport may ask for gzip, and unpack it
	}
	return s.request(ctx, to, r, MaxBytes)
}

// forwardToReleased passes a request to a released member. Only its answers for a key are marked.
func (s *Service) forwardToReleased(ctx context.Context, to *member, r *http.Request, isForKey bool) (*answer, error) {
	a, err := s.requestUnproven(ctx, to, r)
	if err != nil {
		return nil, err
	}
	switch result := a.header.Get(resultHeader); {
	case result == resultMoved:
		return nil, refusef("%s does not hold the key", to.ID)
	case result == resultUnconfirmed:
		return nil, ErrUnconfirmed
	case result != resultDone && isForKey:
		return nil, inDoubt(refusef("something other than the service of %s has answered at its address, with %d", to.ID, a.status))
	}
	removeHopHeaders(a.header)
	return a, nil
}

// push sends a ShardPush. It leaves out the keys that the member cannot decode, and returns them with those that it refuses.
func (s *Service) push(ctx context.Context, sh *shard, to *member, p *shardedv1.ShardPush) (reply *shardedv1.ShardReply, refused []shardedv1.KeyProblem, err error) {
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
	p.Sender, p.Shard, p.Copy, p.MayRefuse, p.IsLast = s.node.ID(), uint32(sh.number), sh.copy, true, p.IsLast && len(refused) == 0
	if p.ReceiverCopy != 0 {
		p.Digest = sh.digest()
	}
	sh.mu.Unlock()
	ctx, cancel := s.node.WithTimeout(ctx, syncTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.path(), bytes.NewReader(p.AppendTo(nil)))
	if err != nil {
		return nil, nil, err
	}
	a, err := s.requestUnproven(ctx, to, r)
	switch reply = (&shardedv1.ShardReply{}); {
	case err != nil:
		return nil, nil, err
	case a.status == http.StatusNotFound:
		return nil, nil, fmt.Errorf("its HTTP server does not know %s: register the service there, at sharded.Path", s.path())
	case a.status != http.StatusOK || reply.Unmarshal(a.body) != nil || reply.Copy == 0:
		return nil, nil, fmt.Errorf("%d: %.200q", a.status, bytes.TrimSpace(a.body))
	}
	problems := map[int]error{}
	for _, i := range reply.Refused {
		problems[int(i)] = fmt.Errorf("Store.Load has failed on %s: see its log", to.ID)
	}
	return reply, append(refused, problemsOf(p.Entries, problems)...), nil
}

// sendToReleased is send for a released member. The number of its copy serves as the session.
func (s *Service) sendToReleased(ctx context.Context, sh *shard, to *member, m *shardedv1.Sync, isServing bool) (*shardedv1.SyncReply, error) {
	reply, refused, err := s.push(ctx, sh, to, &shardedv1.ShardPush{
		ReceiverCopy: m.Session, Entries: m.Entries, IsLast: m.IsLast || m.Session == 0, Digest: m.Digest, IsHolder: isServing, Take: m.Take,
	})
	if err != nil {
		return nil, err
	}
	return &shardedv1.SyncReply{Session: reply.Copy, Refused: refused, State: &shardedv1.CopyState{IsEqual: reply.IsEqual, IsEmpty: true}}, nil
}

// giveToReleased starts to push the copy of this member if a released member is the first owner and lacks it, or if this member
// should drop it. The caller holds sh.mu.
func (s *Service) giveToReleased(sh *shard, w *world) {
	to := w.member(w.first(sh.number))
	if to == nil || !to.isReleased() || !sh.hasCopy || sh.tenure != nil {
		sh.givenTo = nil
		return
	}
	if sh.isGiving || sh.givenTo == to.process && sh.givenIn == w.lapses && w.isOwner(sh.number, w.self) {
		return
	}
	sh.isGiving = true
	s.node.Go(func() {
		err := s.give(sh, to)
		if err != nil {
			_ = s.pause(s.ctx, maxRequestRetryInterval, nil) // the next check tries again
		}
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if sh.isGiving = false; err == nil {
			sh.givenTo, sh.givenIn = to.process, w.lapses
		}
		s.wake()
	})
}

// give pushes the copy to a released member. Unless this member is an owner, it then drops it, as soon as that member allows.
func (s *Service) give(sh *shard, to *member) error {
	sh.mu.Lock()
	digest, end, session := sh.digest(), sh.changes, sh.session
	sh.mu.Unlock()
	isKept := func() bool { // the caller holds sh.mu
		w := s.world.Load()
		return w.isOwner(sh.number, w.self) || w.first(sh.number) != to.ID || sh.tenure != nil || sh.session != session
	}
	reply, _, err := s.push(s.ctx, sh, to, &shardedv1.ShardPush{IsLast: true, Digest: digest})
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
		if sent, reply, err = s.giveNext(sh, to, receiver, sent, end); err != nil {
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
		s.drop(sh)
	}
	return nil
}

// giveNext pushes the next changes up to end to a copy of a released member, and returns the last one.
func (s *Service) giveNext(sh *shard, to *member, receiver, sent, end uint64) (uint64, *shardedv1.ShardReply, error) {
	if err := s.enter(s.ctx, &s.moves, batchBytes); err != nil {
		return 0, nil, err
	}
	defer s.moves.leave(batchBytes)
	if err := s.enter(s.ctx, &sh.access, shared); err != nil {
		return 0, nil, err
	}
	c := s.newCollector(maxBatchEntries, true)
	sent = s.addChanges(c, sh, sent, end, false)
	sh.access.leave(shared)
	reply, refused, err := s.push(s.ctx, sh, to, &shardedv1.ShardPush{ReceiverCopy: receiver, Entries: c.entries, IsLast: sent == end && len(c.problems) == 0})
	if refused = append(refused, c.problems...); len(refused) > 0 {
		err = s.keyFailed(string(refused[0].Key), errors.New(refused[0].Reason))
	} else if err == nil && reply.Copy != receiver {
		err = errors.New("it has dropped its replica")
	}
	return sent, reply, err
}

// servePush handles a request without a proof at Path.
func (s *Service) servePush(w http.ResponseWriter, r *http.Request) {
	senders := s.releasedAt(r)
	if len(senders) == 0 {
		http.Error(w, forMembers, http.StatusForbidden)
		return
	}
	body, _, problem := s.readBody(r, maxPushBytes, nil)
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
	reply, err := s.receivePush(ctx, s.all[m.Shard], m)
	if err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	_, _ = w.Write(reply.AppendTo(nil))
}

// checkClock returns an error if a push has a token or time that no member can have. Later ones could not replace it.
func (s *Service) checkClock(m *shardedv1.ShardPush) error {
	fence := max(uint64(s.node.Now().Add(maxClockLead).UnixMilli()), s.world.Load().greatestFence)
	limit := min(fence, maxVersion/1000)*1000 + uint64(maxClockLead.Microseconds())
	if m.Take > fence || slices.ContainsFunc(m.Entries, func(e shardedv1.ShardEntry) bool { return e.Fence > fence || e.Time > limit }) {
		return fmt.Errorf("a version is impossible, because it is more than %v ahead: correct the clocks of %s and %s", maxClockLead, m.Sender, s.node.ID())
	}
	return nil
}

// receivePush merges a push of a released member into the own copy.
func (s *Service) receivePush(ctx context.Context, sh *shard, m *shardedv1.ShardPush) (*shardedv1.ShardReply, error) {
	if err := errors.Join(s.checkEntries(sh, m.Entries), s.checkClock(m)); err != nil {
		return nil, err
	}
	if _, isValid := s.inside.Tenure(sh.number); isValid && m.IsHolder {
		return nil, errTwoHolders
	}
	if err := s.enter(ctx, &sh.access, exclusive); err != nil {
		return nil, fmt.Errorf("the shard is in use: %w", err)
	}
	refused, _ := s.merge(sh, m.Entries, inside.NoLimit)
	sh.mu.Lock()
	reply := &shardedv1.ShardReply{Copy: sh.copy, IsEqual: m.IsLast && m.Digest == sh.digest()}
	hasAll := reply.IsEqual || m.IsLast && m.ReceiverCopy == sh.copy && len(refused) == 0
	if hasAll && (m.IsHolder || m.Take > 0) && s.inside.InContact() {
		s.setComplete(sh, s.node.Contact().Lapses)
	}
	t, change := sh.tenure, sh.changes
	s.review(sh)
	sh.mu.Unlock()
	sh.access.leave(exclusive)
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
		reply.MayDrop = s.mayDrop(ctx, sh, t, m.Sender, change)
	}
	return reply, nil
}

// mayDrop reports whether a released member may drop its copy, from which the changes up to one may have come.
func (s *Service) mayDrop(ctx context.Context, sh *shard, t *tenure, id string, change uint64) bool {
	mayDismiss := func() bool {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		return sh.tenure == t && t.mayDismiss(sh, id, s.world.Load())
	}
	if !mayDismiss() || s.awaitConfirmed(ctx, sh, t, "", change) != nil || !mayDismiss() {
		return false
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if f := t.follower(id); f != nil {
		f.dismiss(s.node.Now())
	}
	return true
}
