package inside

import (
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// An advert is what package sharded publishes about a member. The placement carries it as opaque
// bytes in the member's published entry.

// NoLimit as placement.Config.Handover lets a handover take any time.
const NoLimit = time.Duration(math.MaxInt64)

// Options are the hidden settings of a placement.Config. Give them with private.Set(&config, options).
type Options struct {
	// Advert makes the placement that of package sharded, and is its first advert. Other members never see it without one.
	// The member keeps each shard that it has taken until it calls Release, even if it is no longer the first owner.
	Advert []byte
}

// Attacher is the function that a placement provides to implement Attach.
type Attacher func(wake func()) Shards

// Attach returns the private API of a *placement.Shards.
//
// The placement calls wake, under its mutex, whenever a result of the API may have changed. It omits the call for changes
// of other live members that have not opened the placement.
func Attach(shards private.Owner[Attacher], wake func()) Shards { return private.Of(shards)(wake) }

// Shards is the private API of a placement. placement/inside.go implements it.
type Shards interface {
	// Lease returns the fencing token of a shard whose lease this member has at this instant, and else 0.
	Lease(shard int) (fence uint64)
	// IsTaken reports whether Lease returns a token for a shard whenever the member is in contact.
	IsTaken(shard int) bool
	// WatchLeases has the placement call changed, under its mutex, after it has taken or given up a shard.
	WatchLeases(changed func(shard int))
	// Release gives up the lease of a shard. The member acquires it again if it is the first owner.
	Release(shard int)
	// Locks returns the locks of the shards.
	Locks() locks.Set
	// Update computes the owners again now, if an input has changed. The placement does that by itself, a moment later.
	Update()
	// Withdraw makes this member own no shards, or undoes that.
	Withdraw(isWithdrawn bool)
	// InContact reports whether this member has the lease with which it can hold shards.
	InContact() bool
	// IsBarred reports whether this member holds no shards because one of release 0.6, live or dead, may use the gossip lease.
	IsBarred() bool
	// HasEntered reports whether the table of owners has been computed since this member joined and got its session, if
	// it needs one.
	HasEntered() bool
	// IsEntering reports whether HasEntered is false, but can be expected to become true soon.
	IsEntering() bool
	// RunsOn reports whether a member has joined the cluster, has opened the placement, and offers to own shards.
	RunsOn(hearsay.Member) bool
	// MayOwn reports whether a live member has opened the placement, and passes its filter.
	MayOwn(hearsay.Member) bool
	// Copies returns the replication factor of the table, which is the greatest Config.Copies of all members.
	Copies() int
	// Explain says why no shard can be held here, or returns "".
	Explain() string
	// IsClosed reports whether the placement has ended.
	IsClosed() bool
	// Changed returns the sorted IDs of the members for which Member may have another result than with the view of the last
	// call. Calls must not overlap.
	Changed(view *hearsay.View) []string
	// Member returns a live member of a view, if it has opened the placement.
	Member(view *hearsay.View, id string) (Member, bool)
	// Stage returns how far a member of a view has come with the placement.
	Stage(view *hearsay.View, id string) Stage
	// AdvertOfReturning returns the last advert of a member for which hearsay.Member.Returning is true, and otherwise
	// nil.
	AdvertOfReturning(id string) []byte
	// Publish replaces this member's advert. It also publishes that the member has the data of the shards in ready, and
	// must load the shards in unready again.
	Publish(advert []byte, ready, unready []int)
}

// Stage is how far a member has come with a placement.
type Stage int

// The stages.
const (
	Gone      Stage = iota // the member is not live
	Silent                 // the member has published nothing
	Loading                // the member has called AdvertiseLoading
	Open                   // the member has opened the placement
	Unrelated              // the member is in an unrelated quorum, which has its own placement
)

// Member is a member with what it has published for a placement. Its slices are shared.
type Member struct {
	hearsay.Member
	// Shards is the member's placement.Config.Shards.
	Shards int
	// Copies is the member's placement.Config.Copies.
	Copies int
	// Ready has the shards whose data the member has, in the form of placement.ReadySet.
	Ready []byte
	// UsesGossipLease is true for a member of release 0.6 that needs the gossip lease to hold a shard, alone or beside the
	// quorum.
	UsesGossipLease bool
	// EncodedAdvert is what package sharded has published. It is empty if the member has opened only the placement.
	EncodedAdvert []byte
}
