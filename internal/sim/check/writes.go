package check

import (
	"fmt"
	"hash/maphash"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/state"
)

// writes: a node's own state equals its writes. For the same version, the copies on other
// nodes have the same content.
type writes struct {
	seed maphash.Seed
	// contents has the hash of each version of each process.
	contents map[stateVersion]uint64
	progress perProcess[writeProgress]
}

type stateVersion struct {
	owner      uint64
	generation uint64
	version    uint64
}

// writeProgress says which versions of the state a node had at the last check.
type writeProgress struct {
	own uint64
	// next selects the copy for the next check. Each check looks at one copy only,
	// since hundreds of nodes may have thousands of slots each.
	next int
	// copies is indexed by node.
	copies []copyProgress
}

type copyProgress struct {
	generation, contiguous, latest uint64
	bytes                          int
}

func newWrites() *writes {
	return &writes{seed: maphash.MakeSeed(), contents: make(map[stateVersion]uint64)}
}

// hash returns the hash of the slot and the value of a change.
func (w *writes) hash(ch *state.Change) uint64 {
	return maphash.Comparable(w.seed, struct {
		slot  state.Slot
		value string
	}{ch.Slot, string(ch.Value)})
}

// Node implements sim.NodeChecker.
func (w *writes) Node(c *sim.Cluster, n *sim.Node) error {
	last := w.progress.of(n)
	if own := n.Coordinator().OwnState(); own.LatestVersion() != last.own {
		last.own = own.LatestVersion()
		if err := w.checkOwn(n, own); err != nil {
			return err
		}
	}
	nodes := c.Nodes()
	owner := nodes[last.next%len(nodes)]
	last.next++
	if owner.ID() == n.ID() { // also another process with this ID, for which the node has its own state
		return nil
	}
	held := n.Coordinator().StateOf(owner.ID())
	if held == nil {
		return nil
	}
	for len(last.copies) < len(nodes) {
		last.copies = append(last.copies, copyProgress{})
	}
	now := copyProgress{held.Generation(), held.ContiguousVersion(), held.LatestVersion(), held.Bytes()}
	if last.copies[owner.Index()] == now {
		return nil
	}
	last.copies[owner.Index()] = now
	return w.checkCopy(owner, held)
}

// checkOwn compares a node's state with its writes, and records the versions.
func (w *writes) checkOwn(n *sim.Node, own *state.Store) error {
	written := n.Written()
	for slot, want := range written {
		if ch, ok := own.Get(slot); !ok || string(ch.Value) != want {
			return fmt.Errorf("wrote %d bytes into field %d, key %q, and has %d bytes there", len(want), slot.Field, slot.Key, len(ch.Value))
		}
	}
	contents, _ := own.Len()
	if _, ok := own.Get(records.ServiceListSlot); ok {
		contents-- // the coordinator writes it itself
	}
	if contents != len(written) {
		return fmt.Errorf("wrote %d slots, and has %d", len(written), contents)
	}
	for ch := range own.All() {
		w.contents[stateVersion{own.Owner(), own.Generation(), ch.Version}] = w.hash(&ch)
	}
	return nil
}

// checkCopy compares the copy that another node has of the owner's state. A version
// that the owner replaced before the next check is unknown here.
func (w *writes) checkCopy(owner *sim.Node, held *state.Store) error {
	for ch := range held.All() {
		want, known := w.contents[stateVersion{held.Owner(), held.Generation(), ch.Version}]
		if known && want != w.hash(&ch) {
			return fmt.Errorf("has field %d, key %q, of %s at version %d, with another content than its owner wrote", ch.Field, ch.Key, owner.ID(), ch.Version)
		}
	}
	if owner.Generation() == held.Generation() && held.LatestVersion() > owner.Coordinator().OwnState().LatestVersion() {
		return fmt.Errorf("knows version %d of %s, which has written %d", held.LatestVersion(), owner.ID(), owner.Coordinator().OwnState().LatestVersion())
	}
	return nil
}
