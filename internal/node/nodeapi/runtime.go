package nodeapi

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Runtime is what a node tells a library about itself. [Of] returns it. hearsay.Runtime is its public form, which gives each
// zero value its default.
type Runtime struct {
	// Host is NoHost for a mock, and for a simulated node that has never run.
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
	// Elapsed reads the monotonic clock of the process.
	Elapsed func() membership.Instant
	// Clocks reads that clock and the wall clock, at the same moment.
	Clocks func() (membership.Instant, time.Time)
	// IsEncrypted is a function, because a transport reads its keys again while it runs.
	IsEncrypted func() bool
	// Keys is hearsay.Node.Keys. It is nil for a simulated node.
	Keys func() []transport.Key
	// ReloadFiles makes the node read its keys, certificates and seeds now. It returns the problems of the keys and certificates
	// that it cannot load. It is nil for a simulated node.
	ReloadFiles func() []transport.Problem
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

// Sealed carries a Runtime through the public API, where programs cannot reach its fields. It is the underlying type of
// hearsay.Runtime, so each converts to the other.
type Sealed struct{ runtime *Runtime }

// Seal returns what a node converts to the result of its method Runtime.
func (r *Runtime) Seal() Sealed { return Sealed{r} }

// Open returns the Runtime. That of the zero value, which a mock returns, has only NoHost.
func (s Sealed) Open() *Runtime {
	if s.runtime == nil {
		return &Runtime{Host: NoHost}
	}
	return s.runtime
}

// PublicRuntime stands for hearsay.Runtime, which this package cannot import. The compiler infers it.
type PublicRuntime interface{ ~struct{ runtime *Runtime } }

// Of is the way from a library to its hearsay.AnyNode. It does not wait, works after the node has stopped, and never returns nil.
func Of[R PublicRuntime](node interface{ Runtime() R }) *Runtime {
	return Sealed(node.Runtime()).Open()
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
