package locktable

import (
	"cmp"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// The times on which safety rests, in probe intervals of the session.
const (
	// LeaseIntervals is the greatest length of a lease.
	LeaseIntervals = 4
	// ExpiryIntervals is how long a session must have gone without a renewal before the Raft leader may expire it.
	ExpiryIntervals = 5
)

// Table is the state that Raft replicates. Only Apply changes it. Callers must not modify its fields, or what its methods
// return.
//
// Each process has a session, which it renews with the Raft leader to get a lease. A lock is identified by a name and a
// number, its slot. The width of a name is its number of slots. A grant gives some slots of one name to a session, under
// one fencing token.
//
// # Why a lock has at most one holder
//
// A process holds a lock while it has received the grant, has not dropped it, and has a lease. In the table, a lock belongs to
// at most one session, and only two commands free it:
//
//   - A release names the token. The process sends it after it has stopped holding, and never uses that token again.
//     It may also save the release then, for the next process on its host to send.
//   - An expiry removes the session. It remains to show that all leases of the session are over by then.
//
// Times are in probe intervals. Each session's interval is in the table (Period), so members need not agree on it. A leader
// shortens it only when it has given shorter leases since its election, and for longer than the old expiry.
//
//  1. A leader answers renewals only after it has applied an entry of its own term. So no expiry of an earlier leader is still
//     to come. It refuses a session from the moment at which it proposes its expiry.
//  2. The leader's age is the time since it began the latest round of heartbeats that a majority has confirmed (ReadIndex). Any
//     later leader needs a vote from that majority, and so was elected after the round began.
//  3. A lease lasts [LeaseIntervals] minus that age, and the process counts from before its request. So the lease is over
//     LeaseIntervals after the request arrived, and also LeaseIntervals after the round began.
//  4. A leader proposes an expiry [ExpiryIntervals] after the last request arrived, or after its own election if that was later.
//     By 2 and 3, that is after the end of each lease that it or an earlier leader has given.
//
// The difference between the two constants covers clocks that are 10% off in opposite directions: 4/0.9 < 5/1.1.
// Failure detection plays no part. Only an operator can have a session expired earlier, by asserting that its holder has stopped.
//
// # Why a session may ask for a longer interval
//
// The session of a lock with a TTL asks for a short interval, for a long one after its grant, and for a short one when it has stopped
// holding for good. No leader may shorten the interval while it holds:
//
//   - It begins to hold with a lease of the long interval. A leader gives that only if the table
//     has the interval, and if it has not proposed a shorter one.
//   - Each of its requests states the interval that it wants. So a later leader that knows only of the short interval,
//     from a delayed request, has not extended the lease. That leader shortens the interval only after the old expiry,
//     and the session never holds again after a gap in its lease.
//
// # Why tokens rise
//
// Each grant takes the next number of one counter, which commands can only raise. The leader raises it to its wall clock and to
// the tokens that processes have seen, so tokens also rise from one group to its successor.
type Table struct {
	// Phase says whether the group is forming, grants locks, or has ended. It only advances.
	Phase quorumv1.Phase
	// LastToken is the counter of fencing tokens. All later tokens are greater.
	LastToken uint64
	// Voters describes the voters and learners. Raft knows which is which.
	Voters []quorumv1.Voter

	// sessions has the open sessions, sorted by key.
	sessions []*Session
	// sets has the held locks, by name. It is an index of the sessions' grants.
	sets map[string]*heldSlots
	// values has what holders have stored with their locks, by name and width, and then by slot. See values.go.
	values map[valuesKey]map[uint32]quorumv1.Value
}

// Session is a process with its locks.
type Session struct {
	quorumv1.Session
	// Grants has the session's locks, sorted by token. No grant is empty.
	Grants []quorumv1.Grant
	// Held is the total number of slots in Grants.
	Held int
}

// heldSlots has the locks of one name that have a holder. It is never empty.
type heldSlots struct {
	// width is the number of slots. Grants for another width are refused while the set exists, because with another
	// number of shards, a slot stands for other keys.
	width uint32
	// tokens has the fencing token of each held slot.
	tokens map[uint32]uint64
}

// New returns an empty table.
func New() *Table {
	return &Table{sets: map[string]*heldSlots{}, values: map[valuesKey]map[uint32]quorumv1.Value{}}
}

// Interval converts the field Period of a message to a duration, and clamps it to the range of valid probe intervals.
func Interval(microseconds uint64) time.Duration {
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

// Apply executes a committed command. It ignores the parts that do not fit the table, such as the grant of a held lock.
// Expiries and releases come before grants, so one command can pass a lock on.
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
		if t.Phase != quorumv1.PhaseGranting {
			break
		}
		g.Token = t.LastToken + 1
		if t.tryGrant(g) {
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

// open adds a session, or changes the interval of an existing one. A new session uses up a token, by which its process
// can tell it from an expired session with the same key.
func (t *Table) open(s quorumv1.Session) {
	at, exists := t.find(s.Key)
	if exists {
		t.sessions[at].Period = s.Period
		return
	}
	t.LastToken++
	s.FirstToken = t.LastToken
	s.LastToken = t.LastToken
	t.sessions = slices.Insert(t.sessions, at, &Session{Session: s})
}

// expire removes a session, and frees its locks.
func (t *Table) expire(key uint64) {
	if at, exists := t.find(key); exists {
		for _, g := range t.sessions[at].Grants {
			t.free(g)
		}
		t.sessions = slices.Delete(t.sessions, at, at+1)
	}
}

// tryGrant gives the free slots of g to its session, and reports whether there were any.
func (t *Table) tryGrant(g quorumv1.Grant) bool {
	holder := t.Session(g.Session)
	s := t.sets[g.Name]
	if s == nil {
		s = &heldSlots{width: g.Width, tokens: map[uint32]uint64{}}
	}
	if holder == nil || s.width != g.Width {
		return false
	}
	var granted []uint32
	for _, slot := range g.Slots {
		if slot < s.width && s.tokens[slot] == 0 {
			s.tokens[slot] = g.Token
			granted = append(granted, slot)
		}
	}
	if len(granted) == 0 {
		return false
	}
	t.sets[g.Name] = s
	g.Slots = granted
	holder.Grants = append(holder.Grants, g)
	holder.Held = holder.Held + len(granted)
	holder.LastToken = max(holder.LastToken, g.Token)
	return true
}

// Holds reports whether release would free a lock: whether its session still has any of its slots under its token.
func (t *Table) Holds(release quorumv1.Grant) bool {
	holder := t.Session(release.Session)
	if holder == nil {
		return false
	}
	_, isOwn := holder.find(release.Token)
	return isOwn && slices.ContainsFunc(release.Slots, func(slot uint32) bool { return t.Token(release.Name, slot) == release.Token })
}

// release frees the given slots of one grant. The token must match, so a delayed release cannot free a later grant.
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

// free removes the slots of g from t.sets, if they still have its token. The caller updates the session.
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

// With returns the session's grant that has a token, or none.
func (s *Session) With(token uint64) []quorumv1.Grant {
	if at, ok := s.find(token); ok {
		return s.Grants[at : at+1]
	}
	return nil
}

// After returns the session's grants whose tokens are greater than token.
func (s *Session) After(token uint64) []quorumv1.Grant {
	at, _ := s.find(token + 1)
	return s.Grants[at:]
}
