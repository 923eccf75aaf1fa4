package nodeapi

import (
	"context"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/clustertime"
	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Host is one process of a node. Any goroutine of a library may call its methods. Most libraries need only AddPart and
// TrackSuccessors.
type Host interface {
	// Err returns why the process has ended, or nil.
	Err() error
	// Registry is for [Register] and [Library].
	Registry() *Registry
	// Interceptors returns the pipeline for calls that a library routes by itself.
	Interceptors() *methods.Pipeline
	// Clock returns the clock that tells the cluster time, or nil for a mock. From the first call on, the node compares its clock
	// with those of other members, and AnyNode.Now follows the result.
	Clock() *clustertime.Clock

	// BeforeDrain is that of hearsay.Runtime.
	BeforeDrain(step func(context.Context) error) (remove func())
	// OnLeave is that of hearsay.Runtime.
	OnLeave(step func(context.Context) error) (remove func())

	// AddPart keeps the node from becoming ready while need returns a Need, until remove is called. need must not wait, and can be
	// called concurrently. A node that has been ready stays so.
	AddPart(need func() Need) (remove func())
	// IsStopping reports whether a Drain or a Leave is in progress.
	IsStopping() bool
	// TrackSuccessors notes, whenever a stop begins, the members for which canTakeOver is true. It must not wait for the network, nor
	// take a mutex that the caller of Successors.Lost holds.
	TrackSuccessors(canTakeOver func(membership.Member) bool) Successors
	// AwaitedNewcomers returns the members that have joined so recently that they may still start a part. It is for [HandOver].
	AwaitedNewcomers(ctx context.Context) []membership.Member
	// ReturnPatience is how long HandOver waits for a successor that it has lost.
	ReturnPatience() time.Duration
	// WaitConvergedApartFromQuarantines waits until all members that are not quarantined have this node's state, and it has theirs.
	WaitConvergedApartFromQuarantines(ctx context.Context) (result membership.Converged, isPartial bool, err error)

	quorumHost
	storageHost
	topicHost
}

// quorumHost has what the quorum needs to start a cluster of one quickly, and to find its cluster.
type quorumHost interface {
	// TryLoneStart listens briefly for other nodes, and reports whether the member is a cluster of one.
	TryLoneStart(isFirstStart bool) bool
	// IsLone reports whether TryLoneStart has succeeded, and no member has joined since.
	IsLone() bool
	// SeekSeedsOften names the members that could take themselves for a cluster of one after the loss of their disks.
	SeekSeedsOften(ids []string)
	// NoteClusterFound says that the quorum works, so the view waits for no further saved members.
	NoteClusterFound()
	// LackingState returns those of some members whose state has not arrived in full, and those that only the node's earlier processes
	// knew. Any of them may belong to a quorum.
	LackingState(ids []string) []string
}

// storageHost has what cluster state and sharded services need.
type storageHost interface {
	// AwaitsQuorum reports whether the data directory has a quorum that the program has not started yet.
	AwaitsQuorum() bool
	// SetKeepsState sets whether a leave says that this node's file has cluster state which no other member has saved.
	SetKeepsState(on bool)
	// NoteReturnNeeded tells a node that delays its return after a partition that replicas need it.
	NoteReturnNeeded()
}

// topicHost has the marks by which subscribers tell whether a member that is gone may have lost messages.
type topicHost interface {
	// EndQuiet marks this process as a publisher, and IsQuiet reports whether a member lacks that mark.
	EndQuiet() error
	IsQuiet(view *membership.View, id string) bool
	// MarkUnfinished marks the leave as unfinished until finish is called, and LeftInOrder reports whether a member has left without that.
	MarkUnfinished() (finish func(), err error)
	LeftInOrder(view *membership.View, id string) bool
}

// Need is what a part lacks before its node is ready. The zero value means nothing.
type Need struct {
	// Text is the reason why the node is not ready.
	Text string
	// Progress counts steps that Text does not show. A change of either is progress.
	Progress uint64
	// IsEssential: the part is of no use without it, so the node never gives up.
	IsEssential bool
}

// NoHost is the Host of a mock. It has no readiness and no other members, and registers nothing. The methods that it lacks panic.
var NoHost Host = noHost{}

type noHost struct{ Host }

func (noHost) Registry() *Registry                                     { return new(Registry) }
func (noHost) Clock() *clustertime.Clock                               { return nil }
func (noHost) BeforeDrain(func(context.Context) error) (remove func()) { return func() {} }
func (noHost) OnLeave(func(context.Context) error) (remove func())     { return func() {} }
func (noHost) AddPart(func() Need) (remove func())                     { return func() {} }
func (noHost) TrackSuccessors(func(membership.Member) bool) Successors { return noSuccessors{} }
func (noHost) AwaitedNewcomers(context.Context) []membership.Member    { return nil }
func (noHost) ReturnPatience() time.Duration                           { return 0 }
func (noHost) IsStopping() bool                                        { return false }
func (noHost) IsLone() bool                                            { return false }
func (noHost) AwaitsQuorum() bool                                      { return false }
func (noHost) SetKeepsState(bool)                                      {}
func (noHost) NoteReturnNeeded()                                       {}

type noSuccessors struct{}

func (noSuccessors) Expect([]membership.Member) {}
func (noSuccessors) Lost() []string             { return nil }
func (noSuccessors) Close()                     {}
