package locktable

import (
	"cmp"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// The times on which safety rests.
const (
	LeasePeriods  = 4
	ExpiryPeriods = 5
)

// Table is the replicated state. Only Apply may change it, and what its methods return.
//
// # Why a lock has at most one holder
//
// A process holds a lock while it has received the grant, has not dropped it, and has a lease. In the table, a lock belongs to
// at most one session, and only two commands free it:
//
//   - A release names the token. The process sends it after it has stopped holding, and never uses that token again.
//     It may also save the release then, for its successor to send.
//   - An expiry removes the session. It remains to show that all leases of the session are over by then.
//
// Times are in periods of the session. Its period is in the table, so members need not agree on a setting. A leader
// shortens it only when it has given shorter leases since its election, and for longer than the old expiry.
//
//  1. A leader answers renewals only after it has applied an entry of its own term. So no expiry of an earlier leader is still
//     to come. It refuses a session from the moment at which it proposes its expiry.
//  2. The leader's age is the time since it began the latest round of heartbeats that a majority has confirmed (ReadIndex). Any
//     later leader needs a vote from that majority, and so was elected after the round began.
//  3. A lease lasts [LeasePeriods] minus that age, and the process counts from before its request. So the lease is over
//     LeasePeriods after the request arrived, and also LeasePeriods after the round began.
//  4. A leader proposes an expiry [ExpiryPeriods] after the last request arrived, or after its own election if that was later.
//     By 2 and 3, that is behind the end of each lease that it or an earlier leader has given.
//
// The difference between the two constants covers clocks that are 10% off in opposite directions: 4/0.9 < 5/1.1.
// Failure detection plays no part.
//
// # Why a session may ask for a longer period
//
// The session of a lock with a TTL asks for a short period, for a long one after its grant, and for a short one when it has stopped
// holding for good. No leader may shorten the period while it holds:
//
//   - It begins to hold with a lease of the long period. A leader of version 2 gives that only if the table has the period, and
//     if it has not proposed a shorter one.
//   - Each request has the wishes. So a later leader that knows only the first ones, from a delayed request, has not extended
//     the lease. It shortens the period only after the old expiry, and the session never holds again after a gap.
//
// # Why tokens rise
//
// Each grant takes the next number of one counter, which commands can only raise. The leader raises it to its wall clock and to
// the tokens that processes have seen, so tokens also rise from one group to its successor.
type Table struct {
	Phase     quorumv1.Phase
	LastToken uint64
	// Voters describes the voters and learners. Raft knows which is which.
	Voters []quorumv1.Voter

	sessions []*Session // sorted by key
	sets     map[string]*set
	values   map[valuesKey]map[uint32]quorumv1.Value // by slot
}

// Session is a process with its locks.
type Session struct {
	quorumv1.Session
	// Grants is sorted by token. Held is the number of their slots.
	Grants []quorumv1.Grant
	Held   int
}

// set has the locks of one name that have a holder. It is never empty.
type set struct {
	width uint32
	// tokens is by slot.
	tokens map[uint32]uint64
}

// New returns an empty table.
func New() *Table {
	return &Table{sets: map[string]*set{}, values: map[valuesKey]map[uint32]quorumv1.Value{}}
}

// Period returns the duration for a period on the wire, within the range of probe intervals.
func Period(microseconds uint64) time.Duration {
	const longest = uint64(time.Hour / time.Microsecond)
	return max(time.Duration(min(microseconds, longest))*time.Microsecond, time.Millisecond)
}

// Sessions returns all sessions, sorted by key.
func (t *Table) Sessions() []*Session { return t.sessions }

// Session returns the session with a key, or nil.
func (t *Table) Session(key uint64) *Session {
	if at, ok := t.find(key); ok {
		return t.sessions[at]
	}
	return nil
}

func (t *Table) find(key uint64) (at int, ok bool) {
	return slices.BinarySearchFunc(t.sessions, key, func(s *Session, key uint64) int { return cmp.Compare(s.Key, key) })
}

// Token returns the token of a lock, or 0 if it is free.
func (t *Table) Token(name string, slot uint32) uint64 {
	if s := t.sets[name]; s != nil {
		return s.tokens[slot]
	}
	return 0
}

// Apply executes a command. It ignores the parts that do not fit the table.
func (t *Table) Apply(c *quorumv1.Command) {
	t.Phase = max(t.Phase, c.Phase)
	if c.Floor < locks.MaxToken {
		t.LastToken = max(t.LastToken, c.Floor)
	}
	for _, key := range c.Expire {
		t.expire(key)
	}
	for _, s := range c.Open {
		t.open(s)
	}
	for _, g := range c.Release {
		t.release(g)
	}
	for _, g := range c.Grant {
		g.Token = t.LastToken + 1
		if t.Phase == quorumv1.PhaseGranting && t.grant(g) {
			t.LastToken++
		}
	}
	if len(c.Voters) > 0 {
		t.Voters = c.Voters
	}
	for i := range c.Write {
		t.write(&c.Write[i])
	}
}

// open uses up a token. A process can then tell a new session from an expired one with the same key.
func (t *Table) open(s quorumv1.Session) {
	at, exists := t.find(s.Key)
	if exists {
		t.sessions[at].Period = s.Period
		return
	}
	t.LastToken++
	s.FirstToken, s.LastToken = t.LastToken, t.LastToken
	t.sessions = slices.Insert(t.sessions, at, &Session{Session: s})
}

func (t *Table) expire(key uint64) {
	if at, exists := t.find(key); exists {
		for _, g := range t.sessions[at].Grants {
			t.free(g)
		}
		t.sessions = slices.Delete(t.sessions, at, at+1)
	}
}

// grant gives a session those of some locks that are free, and reports whether there were any.
func (t *Table) grant(g quorumv1.Grant) bool {
	holder, s := t.Session(g.Session), t.sets[g.Name]
	if s == nil {
		s = &set{width: g.Width, tokens: map[uint32]uint64{}}
	}
	if holder == nil || s.width != g.Width {
		return false
	}
	var granted []uint32
	for _, slot := range g.Slots {
		if slot < s.width && s.tokens[slot] == 0 {
			s.tokens[slot], granted = g.Token, append(granted, slot)
		}
	}
	if len(granted) == 0 {
		return false
	}
	t.sets[g.Name], g.Slots = s, granted
	holder.Grants, holder.Held = append(holder.Grants, g), holder.Held+len(granted)
	holder.LastToken = max(holder.LastToken, g.Token)
	return true
}

// Holds reports whether the session of a release still has one of its locks, under its token.
func (t *Table) Holds(release quorumv1.Grant) bool {
	holder := t.Session(release.Session)
	if holder == nil {
		return false
	}
	_, isOwn := holder.find(release.Token)
	return isOwn && slices.ContainsFunc(release.Slots, func(slot uint32) bool { return t.Token(release.Name, slot) == release.Token })
}

func (t *Table) release(release quorumv1.Grant) {
	if !t.Holds(release) {
		return
	}
	t.free(release)
	holder := t.Session(release.Session)
	at, _ := holder.find(release.Token)
	g := &holder.Grants[at]
	// The slots are copied, because an answer on its way may share them.
	kept := slices.DeleteFunc(slices.Clone(g.Slots), func(slot uint32) bool { return t.Token(g.Name, slot) != g.Token })
	holder.Held -= len(g.Slots) - len(kept)
	g.Slots = kept
	if len(kept) == 0 {
		holder.Grants = slices.Delete(holder.Grants, at, at+1)
	}
}

func (t *Table) free(g quorumv1.Grant) {
	s := t.sets[g.Name]
	for _, slot := range g.Slots {
		if s.tokens[slot] == g.Token {
			delete(s.tokens, slot)
		}
	}
	if len(s.tokens) == 0 {
		delete(t.sets, g.Name)
	}
}

func (s *Session) find(token uint64) (at int, ok bool) {
	return slices.BinarySearchFunc(s.Grants, token, func(g quorumv1.Grant, token uint64) int { return cmp.Compare(g.Token, token) })
}

// After returns the grants with greater tokens than one.
func (s *Session) After(token uint64) []quorumv1.Grant {
	at, _ := s.find(token + 1)
	return s.Grants[at:]
}
