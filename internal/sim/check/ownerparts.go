package check

import (
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/transport"
)

// ownerParts: only the owner writes its owner part, and each version has one
// content on all nodes.
type ownerParts struct {
	contents map[authorship]string
	versions perProcess[uint64]
}

// authorship identifies one version of an owner part.
type authorship struct {
	id         string
	generation uint64
	version    uint32
}

// Sent implements sim.SendChecker. An owner may write two versions in one step, and
// then its table has only the last one.
func (o *ownerParts) Sent(_ *sim.Cluster, n *sim.Node, out transport.Outbound, _ []byte) error {
	if out.Envelope.Delta == nil {
		return nil
	}
	for i := range out.Envelope.Delta.Records {
		r := &out.Envelope.Delta.Records[i]
		if r.ID != n.ID() || r.Generation != n.Generation() || r.Version == 0 {
			continue
		}
		key := authorship{r.ID, r.Generation, r.Version}
		if known, ok := o.contents[key]; ok && known != string(r.Owner) {
			return fmt.Errorf("sent version %d of its owner part, generation %x, as %x and before as %x", r.Version, r.Generation, r.Owner, known)
		}
		o.contents[key] = string(r.Owner)
	}
	return nil
}

// Node implements sim.NodeChecker.
func (o *ownerParts) Node(c *sim.Cluster, n *sim.Node) error {
	table, version := n.Coordinator().Table(), o.versions.of(n)
	for e := range table.ChangedSince(*version) {
		if e.Version() == 0 {
			continue
		}
		if err := o.compare(c, e, e == table.Self()); err != nil {
			return err
		}
	}
	*version = table.Version()
	return nil
}

// compare compares an entry with the known content of its version. own is true for
// the entry of the owner itself.
func (o *ownerParts) compare(c *sim.Cluster, e *records.Entry, own bool) error {
	key := authorship{e.ID(), uint64(e.Generation()), e.Version()}
	known, ok := o.contents[key]
	switch {
	case !ok:
		// With CheckEveryStep, the checker sees the write before any other node
		// can have the record.
		if !own && c.Options().Checking == sim.CheckEveryStep && !c.Options().Converged {
			return fmt.Errorf("has version %d of %s, generation %x, which its owner never wrote", key.version, key.id, key.generation)
		}
		o.contents[key] = string(e.Owner())
	case known != string(e.Owner()):
		return fmt.Errorf("has version %d of %s, generation %x, as %x, and another node as %x",
			key.version, key.id, key.generation, e.Owner(), known)
	}
	return nil
}
