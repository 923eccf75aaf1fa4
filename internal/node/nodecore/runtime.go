package nodecore

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/state/replica"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Runtime has the values behind hearsay.Runtime, which gives each zero value its default.
type Runtime struct {
	Machine       *Machine
	Rand          *rand.Rand
	ProbeInterval time.Duration
	DataDir       string
	IsSimulated   bool
	// SimulatedDataDir is Config.DataDir of a simulated node, for test packages that keep files in memory.
	SimulatedDataDir string
	// SimulatedDisk outlives the processes of a simulated node. It is nil for a real one.
	SimulatedDisk *logfile.Disk
	// Clocks reads the monotonic clock of the process, and the wall clock.
	Clocks func() (membership.Instant, time.Time)
	// IsEncrypted is a function, because a transport reads its keys again while it runs.
	IsEncrypted func() bool
	// Keys is hearsay.Node.Keys, and Seeds is Config.Seeds. A simulated node has neither.
	Keys  func() []transport.Key
	Seeds []string
}

// Scheduler has the methods of hearsay.AnyNode with which a machine runs the steps of libraries.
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
// AttachReplica passes through every wrapper. A node sets Answer, and attaches nothing.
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

// AllEncrypt reports whether each network has a key that protects what the node sends there.
func AllEncrypt(networks map[string]transport.Stats, keys []transport.Key) bool {
	protected := map[string]bool{}
	for _, key := range keys {
		if key.Use == transport.KeyEncrypts || key.Use == transport.KeyIdentifies {
			protected[key.Network] = true
		}
	}
	for network := range networks {
		if !protected[network] {
			return false
		}
	}
	return true
}

// HasVirtualTime reports whether a node that gives no Runtime takes its time from a simulation, whose contexts have no
// deadline.
func HasVirtualTime(node Scheduler) bool {
	ctx, cancel := node.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_, isReal := ctx.Deadline()
	return !isReal
}

// Pipeline returns that of the node that has answered, or nil for a mock.
func (q *RuntimeQuery) Pipeline() *methods.Pipeline {
	if q.Answer == nil || q.Answer.Machine == nil {
		return nil
	}
	return q.Answer.Machine.Pipeline
}
