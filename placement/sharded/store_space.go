package sharded

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/disk"
	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// On a disk without any space, even deletions and the quorum fail, so nothing could ever make room. This file therefore stops the
// growth of a service at a reserve (disk.Space). A member that has reached it is short of space. If the others have room, it leaves
// its shards to them (store_standby.go). Otherwise it is full, and its leaseholders refuse writes that add data.
//
// Gossip is too slow to stop a quick writer. So a follower tells its headroom in each reply, and a leaseholder begins no more
// writes than the least headroom can take. The reserve is spent in this order:
//
//	the first quarter    the writes that are on their way when a member gets short
//	the second quarter   replicas that catch up
//	the second half      deletions, and the other files of the member
//
// Only a Store of package diskstore has a measurement. No confirmed change depends on this file.

const (
	// headroomLifetime is how long a reply without headroom holds writes back. The next write then gets a new one.
	headroomLifetime = time.Second
	// idleRefreshInterval is the least time between measurements of a disk that has room, while no shard has work.
	idleRefreshInterval = 1750 * time.Millisecond
	// writeOverhead is about what a write takes on a disk beside its key and value.
	writeOverhead = 128
)

// spaceGuard has the latest measurement of this member's disk. It is safe for concurrent use.
type spaceGuard struct {
	s *Service
	// mu orders the changes of latest.
	mu sync.Mutex
	// latest is nil without a measurement.
	latest      atomic.Pointer[spaceState]
	isMeasuring atomic.Bool
	// writing is the estimated size of the unconfirmed writes that this member has begun as a leaseholder.
	writing atomic.Int64
	// receiving is what the uncommitted entries for stale replicas add.
	receiving atomic.Int64
	// advertised is what the advert says, or nil. Only the loop uses it.
	advertised *shardedv1.DiskSpace
	// refreshedAt is when the loop has last started a measurement.
	refreshedAt time.Time
}

// spaceState is a measurement, and what follows from it. It is immutable.
type spaceState struct {
	disk.Space
	isShort bool
}

// resumingRoom returns the room at which a member is no longer short. The store's logs make the room waver by less.
func (m *spaceState) resumingRoom() int64 { return m.Reserve() / 8 }

func (m *spaceState) headroom() int64 { return min(m.Room()+m.Reserve()/4, m.MaxPending()) }

// headroomReport is the SyncReply.Headroom of another member, and when it has arrived.
type headroomReport struct {
	bytes int64
	at    time.Time
}

// measure asks the Store for its space, which may wait for the disk. It runs at the start, and after each commit.
func (g *spaceGuard) measure() {
	files := g.s.disk.files
	if files == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	next := &spaceState{Space: files.Space()}
	if !next.IsKnown() {
		return
	}
	wasShort := g.isShort()
	next.isShort = next.Room() <= 0 || wasShort && next.Room() < next.resumingRoom()
	g.latest.Store(next)
	if next.isShort != wasShort {
		g.s.wake()
	}
}

// refresh starts a measurement, because checkpoints and other files change the space without a commit.
func (g *spaceGuard) refresh(now time.Time, isIdle bool) {
	isRecent := isIdle && !g.isShort() && now.Sub(g.refreshedAt) < idleRefreshInterval
	if g.s.disk == nil || g.s.disk.files == nil || isRecent {
		return
	}
	if wasMeasuring := g.isMeasuring.Swap(true); wasMeasuring {
		return
	}
	g.refreshedAt = now
	g.s.node.Go(func() {
		defer g.isMeasuring.Store(false)
		g.measure()
	})
}

func (g *spaceGuard) isShort() bool {
	m := g.latest.Load()
	return m != nil && m.isShort
}

// problem returns an error while the member is short of space.
func (g *spaceGuard) problem() error {
	m := g.latest.Load()
	if m == nil || !m.isShort {
		return nil
	}
	return fmt.Errorf("the disk of %s is full, apart from a reserve of %s", g.s.node.ID(), mebibytes(m.Reserve()))
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

// headroom returns the SyncReply.Headroom of this member.
func (g *spaceGuard) headroom() int64 {
	m := g.latest.Load()
	if m == nil {
		return 0
	}
	if headroom := m.headroom(); headroom > 0 {
		return headroom
	}
	return -1
}

// advert returns the member's Annex.Space. It keeps the sizes until they are off by an eighth, so that writes cause little gossip.
func (g *spaceGuard) advert(isFull bool) *shardedv1.DiskSpace {
	m := g.latest.Load()
	if m == nil {
		return nil
	}
	next := &shardedv1.DiskSpace{Used: m.Used, IsFull: isFull}
	if !m.isShort {
		next.Room = m.Room()
	}
	isNear := func(a, b int64) bool { return max(a, b)-min(a, b) <= max(a, b, m.Reserve()/4)/8 }
	last := g.advertised
	hasSameState := last != nil && last.IsFull == next.IsFull && (last.Room == 0) == (next.Room == 0)
	if !hasSameState || !isNear(last.Room, next.Room) || !isNear(last.Used, next.Used) {
		g.advertised = next
	}
	return g.advertised
}

// beginWrite lets a write wait, by a refusal, while a replica may have no room for it. Otherwise it counts the write until endWrite.
// The caller holds shard.mu.
func (t *tenure) beginWrite(op *operation) error {
	s, top := t.s, t.s.topology.Load()
	own := s.space.latest.Load()
	if own == nil || !op.isWrite || op.isDeletion {
		return nil
	}
	member, headroom := t.leastHeadroom(own, top)
	if t.fullMember(top) != "" { // checkGrowth decides. Writes that add nothing only pass through the logs
		headroom = own.MaxPending()
	}
	bytes := int64(len(op.key) + op.requestBytes + writeOverhead)
	earlier := s.space.writing.Add(bytes) - bytes
	// The other leaseholders of a disk write at the same time.
	if earlier*int64(s.config.Placement.Copies) >= headroom {
		s.space.writing.Add(-bytes)
		return refusef("the disk of %s is almost full", member)
	}
	op.countedBytes = bytes
	return nil
}

// endWrite undoes beginWrite, if that has counted the operation.
func (g *spaceGuard) endWrite(op *operation) {
	if op.countedBytes > 0 {
		g.writing.Add(-op.countedBytes)
		op.countedBytes = 0
	}
}

// leastHeadroom returns the in-sync replica that can take the fewest further bytes. The caller holds shard.mu.
func (t *tenure) leastHeadroom(own *spaceState, top *topology) (id string, least int64) {
	if own.isShort {
		return top.self, 0
	}
	id, least = top.self, own.headroom()
	for _, f := range t.followers {
		if headroom := f.member.headroom(top.now); f.isAwaited() && headroom < least {
			id, least = f.member.ID, headroom
		}
	}
	return id, least
}

// headroom returns how many further bytes another member can take, as far as this one knows.
func (m *member) headroom(now time.Time) int64 {
	report := m.process.headroom.Load()
	switch {
	case m.advert.Space != nil && m.advert.Space.Room == 0:
		return 0
	case report == nil:
		return math.MaxInt64
	case now.Sub(report.at) > headroomLifetime:
		return max(report.bytes, 1)
	}
	return report.bytes
}

// fullMember returns an in-sync replica whose member is full, or "". The caller holds shard.mu.
func (t *tenure) fullMember(top *topology) string {
	if top.standby.isFull {
		return top.self
	}
	for _, f := range t.followers {
		if space := f.member.advert.Space; space != nil && space.IsFull && f.isAwaited() {
			return f.member.ID
		}
	}
	return ""
}

// checkGrowth refuses a value that is larger than the present one of its key, while a replica is full.
func (sh *shard) checkGrowth(key string, data []byte) *refusal {
	if data == nil || sh.s.disk == nil {
		return nil
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.tenure == nil {
		return nil
	}
	full := sh.tenure.fullMember(sh.s.topology.Load())
	if full == "" || growthOf(sh.Get(key), len(key)+len(data)) <= 0 {
		return nil
	}
	return &refusal{text: fmt.Sprintf("the disk of %s is full, so no write may add data: %s", full, spaceRemedy), isFinal: true}
}

// growthOf returns how many bytes an entry gains with another Entry.Size.
func growthOf(e keyindex.Entry, size int) int {
	if e.IsDeleted() {
		return size + writeOverhead
	}
	return size - e.Size
}

var errNoRoom = errors.New("no room for the entries")

// beginReceiving is beginCatchingUp for a message of a leaseholder. An in-sync replica refuses nothing, because the deletions of its
// shard would wait too.
func (g *spaceGuard) beginReceiving(m *shardedv1.Sync) (growth int64, err error) {
	if !m.IsCatchingUp || m.Shard >= uint32(len(g.s.all)) {
		return 0, nil
	}
	return g.beginCatchingUp(g.s.all[m.Shard], m.Entries)
}

// beginPulling is beginCatchingUp for the entries that a leaseholder has pulled from a follower.
func (f *follower) beginPulling(entries []shardedv1.ShardEntry) (growth int64, err error) {
	f.shard.mu.Lock()
	isStale := f.tenure.phase == phaseFetching
	f.silentSince = time.Time{} // it has responded, whatever becomes of the entries
	f.shard.mu.Unlock()
	if !isStale {
		return 0, nil
	}
	return f.s.space.beginCatchingUp(f.shard, entries)
}

// beginCatchingUp returns errNoRoom if the entries for a stale replica may take the second half of the reserve. Otherwise it counts the
// bytes that they add, until endReceiving.
func (g *spaceGuard) beginCatchingUp(sh *shard, entries []shardedv1.ShardEntry) (growth int64, err error) {
	m := g.latest.Load()
	if m == nil {
		return 0, nil
	}
	growth = sh.growthBy(entries)
	all := g.receiving.Add(growth)
	// Until the member is short, a single message always passes, so that even a tiny volume gets that far, and is reported.
	isAlone := all == growth && !m.isShort
	if growth == 0 || isAlone || all <= m.Room()+m.Reserve()/2 {
		return growth, nil
	}
	g.endReceiving(growth)
	return 0, fmt.Errorf("the disk of %s has %w", g.s.node.ID(), errNoRoom)
}

func (g *spaceGuard) endReceiving(growth int64) { g.receiving.Add(-growth) }

// growthBy returns how many bytes some entries would add to the replica, or 0.
func (sh *shard) growthBy(entries []shardedv1.ShardEntry) int64 {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	growth := 0
	for i := range entries {
		if e := &entries[i]; !e.IsDeleted {
			growth += growthOf(sh.Get(string(e.Key)), len(e.Key)+len(e.Data))
		}
	}
	return int64(max(growth, 0))
}

const spaceRemedy = "delete keys, move other files off the disk, or enlarge it"

// finding returns the finding about the member's space, or nil.
func (g *spaceGuard) finding(top *topology) *hearsay.Finding {
	m := g.latest.Load()
	if m == nil {
		return nil
	}
	f := &hearsay.Finding{Kind: kindDiskFull, Remedy: spaceRemedy}
	switch shortage := g.problem(); {
	case shortage != nil && top.standby.isOut():
		f.Problem = shortage.Error() + ", so the member has left its shards to the others"
	case shortage != nil:
		f.Problem = shortage.Error() + ", so writes that add data are refused"
	case m.IsLow():
		f.Kind = kindDiskLow
		f.Problem = fmt.Sprintf("the disk of %s has room for only %s more, and the store takes %s",
			top.self, mebibytes(m.Room()), mebibytes(m.Used))
	default:
		return nil
	}
	return f
}
