package inside

import (
	"math"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/locks"
)

// NoLimit as placement.Config.Handover lets a handover take any time.
const NoLimit = time.Duration(math.MaxInt64)

// WithAdvert is a node for placement.Start. Other members never see its placement without the advert.
type WithAdvert struct {
	hearsay.AnyNode
	Advert []byte
}

// Attacher is Attach for one placement.
type Attacher func(wake func()) Shards

// Attach returns the inside of a *placement.Shards. From then on, the member keeps each shard that it has taken until
// it calls Release, also if it is no longer the first owner. wake is called, under a lock, whenever a result of a
// method may have changed. Of the members that have not opened the placement, only this one and the dead ones count.
func Attach(shards private.Owner[Attacher], wake func()) Shards { return private.Of(shards)(wake) }

// Shards is the inside of a placement.
type Shards interface {
	// Lease returns the fencing token of a shard that this member has taken and not lost, and else 0. No other member
	// holds the shard while isValid is true.
	Lease(shard int) (fence uint64, isValid bool)
	// Locks returns the locks of the shards, or nil without a quorum.
	Locks() locks.Set
	// Withdraw makes a member with a quorum own no shards, or undoes that.
	Withdraw(isWithdrawn bool)
	// InContact reports whether this member has the lease with which it can hold shards.
	InContact() bool
	// HasEntered reports whether a table has taken this member into account.
	HasEntered() bool
	// IsEntering reports whether one is about to.
	IsEntering() bool
	// RunsOn reports whether the next table takes another member into account.
	RunsOn(hearsay.Member) bool
	// Copies returns the number of owners that the table wants for a shard. With a quorum, that is the greatest setting.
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
	// AdvertOfReturning returns the advert of a member that delays its return, or nil.
	AdvertOfReturning(id string) []byte
	// Publish replaces the advert, and changes the shards for which this member is ready.
	Publish(advert []byte, ready, unready []int)
}

// Stage is how far a member has come with a placement.
type Stage int

// The stages.
const (
	Gone      Stage = iota // it is not live
	Silent                 // it has published nothing
	Loading                // it has called Announce
	Open                   // it has opened the placement
	Unrelated              // it is in another group, which has its own placement
)

// Member is a member with what it has published for a placement. Its slices are shared.
type Member struct {
	hearsay.Member
	Shards, Copies int
	// Ready and Claims have the form of placement.ReadySet.
	Ready, Claims []byte
	// Fence is the greatest fencing token that the member knows.
	Fence uint64
	// Advert is empty unless the member runs a version of package sharded that publishes one.
	Advert []byte
}
