package hearsay

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// Runtime is what a library needs of its node besides the other methods of [AnyNode].
//
// The zero value, which a mock can return, stands for a real node with the default probe interval, without encryption and without
// a data directory, which runs no steps.
type Runtime nodeapi.Sealed

// RuntimeOf returns node.Runtime().
func RuntimeOf(node AnyNode) Runtime { return node.Runtime() }

func (r Runtime) core() *nodeapi.Runtime { return nodeapi.Sealed(r).Open() }

// Rand returns a source of random numbers. That of a real node is good for keys, and safe for concurrent use. That of a
// simulated node follows from the seed of the run.
func (r Runtime) Rand() *rand.Rand { return cmp.Or(r.core().Rand, secureRand) }

// ProbeInterval returns Config.ProbeInterval, or its default. Derive times that depend on failure detection from it.
func (r Runtime) ProbeInterval() time.Duration {
	return cmp.Or(r.core().ProbeInterval, membership.DefaultProbeInterval)
}

// Encrypted reports whether all transports of the node encrypt at this moment. A simulated node does not.
func (r Runtime) Encrypted() bool { return r.core().IsEncrypted != nil && r.core().IsEncrypted() }

// Simulated reports whether the node is part of a simulation. Use it only to refuse real sockets: a library that
// behaves differently there is not tested by it.
func (r Runtime) Simulated() bool { return r.core().IsSimulated }

// DataDir returns the directory for the files of libraries, Config.DataDir. It is "" if the node has none, and in a
// simulation. The directory is missing if the disk was full at the start.
func (r Runtime) DataDir() string { return r.core().DataDir }

// BeforeDrain adds a step that each [Node.Drain] runs before it reports the node as unhealthy, until remove is called. It is
// for work that must have stopped when other members take it. Other handovers use AnyNode.OnDrain, which comes afterwards.
func (r Runtime) BeforeDrain(step func(ctx context.Context) error) (remove func()) {
	return r.core().Host.BeforeDrain(step)
}

// OnLeave registers a step in which a library hands over data that would be lost when the node stops. Unless
// remove is called first, [Node.Leave] runs the step once and returns its error, whether or not Drain was called.
//
// Steps run one at a time, in reverse order of registration, so a step can use libraries that were started
// earlier. They run after call handlers have returned and before the departure is announced. A step can call other
// members.
//
// A step runs even if ctx is done. It must then return promptly, with an error if anything is lost. It does not
// run if the node stops without Leave, or if Leave has already run its steps.
func (r Runtime) OnLeave(step func(ctx context.Context) error) (remove func()) {
	return r.core().Host.OnLeave(step)
}

// Runtime returns what a library needs of the node. It does not wait, and also works after the node has stopped.
func (n *Node) Runtime() Runtime {
	core := &nodeapi.Runtime{
		Host:          n.core,
		ProbeInterval: n.core.ProbeInterval(),
		DataDir:       n.cfg.DataDir,
		Elapsed:       n.driver().Elapsed,
		Clocks:        n.clocks,
		Keys:          n.Keys,
		ReloadFiles:   n.reloadFiles,
		ExpiredPeers:  n.expiredPeers,
		DelayEnd:      n.delayEnd,
		Seeds:         n.cfg.Seeds,
		IsSeedless:    len(n.cfg.Seeds) == 0 && n.cfg.Resolver == nil,
		IsEncrypted:   func() bool { return nodecore.AllEncrypt(n.Stats().Networks, n.Keys()) },
	}
	return Runtime(core.Seal())
}

// delayEnd is nodeapi.Runtime.DelayEnd.
func (n *Node) delayEnd() (release func()) {
	n.starting.Lock()
	defer n.starting.Unlock()
	if n.running.Err() != nil { // end may already be waiting for the helpers
		return func() {}
	}
	n.helpers.Add(1)
	return n.helpers.Done
}

// reloadFiles is nodeapi.Runtime.ReloadFiles.
func (n *Node) reloadFiles() (failed []transport.Problem) {
	n.seeds.ResolveNow()
	if files, ok := n.transport.(interface{ ReloadFiles() }); ok {
		files.ReloadFiles()
	}
	for _, part := range n.transport.Info().ByNetwork() {
		for _, problem := range part.Problems {
			if problem.Kind == transport.ProblemReload {
				failed = append(failed, problem)
			}
		}
	}
	return failed
}

// expiredPeers is nodeapi.Runtime.ExpiredPeers. A member that is connected over another transport has a new certificate.
func (n *Node) expiredPeers() (ids []string) {
	var connected []transport.Key
	for _, part := range n.transport.Info().ByNetwork() {
		if !part.HasIdentities { // it needs no certificate
			return nil
		}
		connected = append(connected, part.Keys...)
		for _, key := range part.ExpiredPeers {
			ids = append(ids, key.NodeID)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(connected, func(key transport.Key) bool { return key.NodeID == id })
	})
}

// secureRand has no state, so all nodes share it.
var secureRand = rand.New(secureSource{})

// secureSource is the secure random source of the system.
type secureSource struct{}

// Uint64 implements rand.Source.
func (secureSource) Uint64() uint64 {
	var b [8]byte
	_, _ = cryptorand.Read(b[:]) // it never returns an error
	return binary.LittleEndian.Uint64(b[:])
}

func (n *Node) clocks() (membership.Instant, time.Time) {
	now := time.Now()
	return n.gossiper.At(now), now
}
