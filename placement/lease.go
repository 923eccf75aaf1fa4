package placement

import (
	"time"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// leaseSource decides which shards this member holds, while the Table only says which it should hold. chooseLeaseSource picks the
// implementation once, when the placement starts, and no other code asks which one it is. The usual one is quorumLease.
//
// A lease works in reviews. A review is one pass that compares the table with the shards held, acquires and gives up
// shards, and publishes the result. Every event that may matter causes one. "Fence" is short for fencing token.
type leaseSource interface {
	groupLink

	// The caller of these methods need not hold Shards.mu, and must not hold it for start and begin.

	// start is called once, when the placement has its first table.
	start()
	// begin makes the member acquire shards from now on, if start has not done so. Further calls do nothing.
	begin()
	// fence returns the token of a shard that this member holds at this instant, or 0. It does not allocate.
	fence(shard int) uint64
	// takenFence implements inside.Shards.Lease. Unlike fence, it may return a token that is not valid at this instant,
	// but can become valid again.
	takenFence(shard int) (fence uint64, isValid bool)
	// isInContact implements inside.Shards.InContact: it reports whether the member reaches enough others to hold shards.
	isInContact() bool
	// hasMajority reports whether this member is on the side of a partition that takes over.
	hasMajority() bool
	// problem says why the member can hold nothing, with the remedy, or returns "".
	problem() string
	// allowsChangeOfCopies reports whether the members of a sharded service may differ in Config.Copies. See
	// Shards.sharesCopies.
	allowsChangeOfCopies() bool

	// The caller of these methods holds Shards.mu.

	// review acquires and gives up shards. Call it through Shards.review.
	review()
	// followMembers runs the review after a change of the members or their state. It reports whether the review has found
	// a change of isInContact, of which the caller must tell package sharded.
	followMembers(changes inputChanges) (hasContactChanged bool)
	// release implements Shards.Release, for valid arguments.
	release(shard int, to string) (fence uint64)
	// take implements Shards.Take, for valid arguments.
	take(shard int, fence uint64)
	// promise implements Shards.Promise, for a shard that was held a moment ago.
	promise(shard int) (fence uint64, d time.Duration)
	// endPromises refuses further promises, and returns the time in which the earlier ones run out.
	endPromises() time.Duration
	// heldCount returns the number of shards that the member held in the last review.
	heldCount() int
	// findings returns the problems that the lease has diagnosed.
	findings() leaseFindings
	// describe adds what other members must know about the lease to the entry that this member publishes.
	describe(*hearsayv1.PlacementSettings)
}

// groupLink is the part of a lease that concerns the member's session with its group, which package quorum provides.
type groupLink interface {
	// lockSet returns the locks of the shards, or nil if the lease has none.
	lockSet() locks.Set
	// isGroupWorking reports whether the group has a Raft leader or is about to elect one, so that a session is worth
	// waiting for.
	isGroupWorking() bool
	// lineageOf returns the lineage (see lineage.go) that a process has published, or 0.
	lineageOf(member string, generation uint64) uint64
	// appendLineageSource appends the replica of member state that lineageOf reads, for a replicas.Cursor.
	appendLineageSource(sources []any) []any
	// lacksSession reports whether the member has no lease from its group, which the group reports as a finding of its own.
	lacksSession() bool
	// explainNoOwner adds the lease's conditions for owning shards to the finding "no_owner".
	explainNoOwner(*hearsay.Finding)

	// The caller of these methods holds Shards.mu.

	// setWithdrawn makes the member own no shards, or undoes that.
	setWithdrawn(isWithdrawn bool)
	// resign is the last step before the node announces its leave.
	resign()
	// close gives up all locks.
	close()
}

// leaseFindings are the findings that a lease can raise. Each is nil while it does not apply, and is replaced rather than
// changed, so that Shards.report can compare pointers.
type leaseFindings struct {
	// twoHolders says that mutual exclusion has been violated.
	twoHolders *hearsay.Finding
	// skippedStage says that the member holds nothing, because other members use an incompatible lease.
	skippedStage *hearsay.Finding
}

// releaseDelay is the time from a call of Release to the review that publishes it. Releases within it share one review.
const releaseDelay = time.Millisecond

// review lets the lease follow a change. The caller holds mu.
func (s *Shards) review() {
	if !s.isClosed {
		s.leaseSource.review()
	}
}

// reviewAfter waits for d in the background, and then calls do and review under mu.
func (s *Shards) reviewAfter(d time.Duration, do func()) {
	s.node.After(d, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		do()
		s.review()
	})
}

// reviewReleases schedules one review for many calls of Release. The caller holds mu.
func (s *Shards) reviewReleases() {
	if !s.isReviewDue {
		s.isReviewDue = true
		s.reviewAfter(releaseDelay, func() { s.isReviewDue = false })
	}
}
