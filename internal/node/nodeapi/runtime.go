package nodeapi

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/replicas"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Runtime is what a node tells a library about itself. [Of] returns it. hearsay.Runtime is its public form, which gives each
// zero value its default.
type Runtime struct {
	// IsMock is set if the node did not answer. The fields after Host are then zero.
	IsMock bool
	// Host is NoHost for a mock, also one that package legacy adapts, and for a simulated node that has never run.
	Host Host
	// Rand follows from the seed of a simulation. It is nil for a real node, which uses the system's random source.
	Rand *rand.Rand
	// ProbeInterval is hearsay.Config.ProbeInterval. Zero means the default.
	ProbeInterval time.Duration
	// DataDir is hearsay.Config.DataDir of a real node.
	DataDir string
	// IsSimulated is set for a node of package sim.
	IsSimulated bool
	// SimulatedDataDir is Config.DataDir of a simulated node, for test packages that keep files in memory.
	SimulatedDataDir string
	// SimulatedDisk outlives the processes of a simulated node. It is nil for a real node.
	SimulatedDisk *logfile.Disk
	// Clocks reads the monotonic clock of the process, and the wall clock.
	Clocks func() (membership.Instant, time.Time)
	// IsEncrypted is a function, because a transport reads its keys again while it runs.
	IsEncrypted func() bool
	// Keys is hearsay.Node.Keys. It is nil for a simulated node.
	Keys func() []transport.Key
	// ExpiredPeers returns the IDs of the nodes that no transport reaches because their certificates have expired, as far as this
	// node knows. It is nil for a simulated node.
	ExpiredPeers func() []string
	// DelayEnd makes the end of a real node wait, for at most 5 s, until release is called. So no write to a file outlasts Close. It has
	// no effect once Host.Err is set, so check that after the call. It is nil for a simulated node.
	DelayEnd func() (release func())
	// Seeds is hearsay.Config.Seeds of a real node.
	Seeds []string
	// IsSeedless is set for a real node without Seeds and Resolver, and for the first node of a simulation that begins with one.
	IsSeedless bool
}

// Of is the way from a library to its node. It takes a hearsay.AnyNode: a real or simulated node, a wrapper that embeds one,
// or a mock. It does not wait, works after the node has stopped, and never returns nil.
//
// R is hearsay.Replica, which this package cannot import. The compiler infers it.
func Of[R replicas.Replica](node interface{ AttachReplica(R) (R, error) }) *Runtime {
	query := new(RuntimeQuery)
	IfImplemented(func() {
		_, _ = node.AttachReplica(any(query).(R)) // an error shows as a missing answer
	})
	if query.Answer == nil {
		return &Runtime{IsMock: true, Host: NoHost}
	}
	if query.Answer.Host == nil {
		query.Answer.Host = NoHost
	}
	return query.Answer
}

// IfImplemented calls a method of a node, and tolerates a mock that lacks the method. Such a mock embeds a nil hearsay.AnyNode,
// so the call dereferences nil. Programs pass these mocks to the deprecated constructors of placements. Any other panic goes on.
func IfImplemented(call func()) {
	defer func() {
		cause := recover()
		if cause != nil && cause != panicOfCallOn(nil) {
			panic(cause)
		}
	}()
	call()
}

// panicOfCallOn calls a method, and returns the value of its panic. With nil, that is the error for a nil dereference, which
// package runtime does not export.
func panicOfCallOn(node Scheduler) (cause any) {
	defer func() { cause = recover() }()
	node.Logger()
	return nil
}

// Scheduler has the methods of hearsay.AnyNode with which code starts goroutines and waits.
type Scheduler interface {
	// Go starts a function that can wait.
	Go(f func())
	// WithTimeout returns a context that ends after a time.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// WaitSignal waits until a channel receives, or ctx or the node ends.
	WaitSignal(ctx context.Context, signal <-chan struct{}) error
	// Logger returns the logger of the node.
	Logger() *slog.Logger
}

// RuntimeQuery asks a node for its Runtime. It has the form of a replica, because hearsay.AnyNode cannot gain a method, and
// AttachReplica passes through every wrapper. A node sets Answer, and attaches nothing. Only [Of] makes a query.
type RuntimeQuery struct{ Answer *Runtime }

// TypeName implements hearsay.Replica.
func (*RuntimeQuery) TypeName() string { return "hearsay.Runtime" }

// TypeID implements hearsay.Replica.
func (q *RuntimeQuery) TypeID() uint32 { return state.TypeID(q.TypeName()) }

// Attach implements hearsay.Replica. It always fails.
func (*RuntimeQuery) Attach(replica.Host) ([]state.Change, error) {
	return nil, errors.New("the query of hearsay.RuntimeOf has no state: pass it to the node unchanged")
}

// Feed implements hearsay.Replica.
func (*RuntimeQuery) Feed([]replica.Update) {}

// Close implements hearsay.Replica.
func (*RuntimeQuery) Close() {}

// HasVirtualTime reports whether a node that gives no Runtime takes its time from a simulation, whose contexts have no
// deadline.
func HasVirtualTime(node Scheduler) bool {
	ctx, cancel := node.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, isReal := ctx.Deadline()
	return !isReal
}
