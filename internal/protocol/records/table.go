package records

import (
	"cmp"
	"errors"
	"net/netip"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/wire"
)

// TableConfig configures a Table. Zero values select the defaults.
type TableConfig struct {
	// Cluster is the name of the cluster. It seeds the hashes, so that only tables of one
	// cluster have comparable digests.
	Cluster string
	// Self is the ID of the table's own node.
	Self string
	// Seed protects the indexes against node IDs that are chosen to collide. Use a random
	// number that other nodes do not know. It does not change any result.
	Seed uint64
	// MaxMembers limits the entries, live and gone. In a full table, a new member replaces a live
	// one that has never sent an envelope. If there is none, it is refused. Default 65,536.
	MaxMembers int
	// MaxCertificates limits the death certificates of forgotten members. Each takes about
	// 64 bytes. Default 65,536.
	MaxCertificates int
	// StateMemory limits the memory for the replicated state of all other nodes, in bytes.
	// Default 256 MiB.
	StateMemory int
	// KeepDeadFor is how long dead members are kept. Their endpoints serve reconnect
	// attempts after a split. Default 7 days.
	KeepDeadFor time.Duration
	// KeepRemovedFor is how long removed members are kept. Default 1 hour.
	KeepRemovedFor time.Duration
	// KeepAheadFor is how long accusations can wait for the newer record to which they
	// belong. See MergeAccusation. Default 5 s.
	KeepAheadFor time.Duration
}

func (c TableConfig) withDefaults() TableConfig {
	c.MaxMembers = cmp.Or(c.MaxMembers, 1<<16)
	c.MaxCertificates = cmp.Or(c.MaxCertificates, 1<<16)
	c.StateMemory = cmp.Or(c.StateMemory, DefaultStateMemory)
	c.KeepDeadFor = cmp.Or(c.KeepDeadFor, 7*24*time.Hour)
	c.KeepRemovedFor = cmp.Or(c.KeepRemovedFor, time.Hour)
	c.KeepAheadFor = cmp.Or(c.KeepAheadFor, 5*time.Second)
	return c
}

// Table contains the records of all nodes that one node knows, its own included. It also
// contains their accusations and the death certificates of forgotten members. Merge changes
// it.
//
// A Table is not safe for concurrent use. It is deterministic: equal calls in the same order
// produce equal tables and the same order of all results.
type Table struct {
	cfg TableConfig
	// seed is the seed of the hashes that all nodes compute alike.
	seed    uint64
	selfKey uint64

	// entries are allocated in batches. freeNumbers has the numbers of unused ones.
	entries     []*[entryBatch]Entry
	freeNumbers []uint32
	byID, byKey entryIndex
	// byAge orders the entries by their last change.
	byAge ageList

	// self is nil until the first BeginGeneration.
	self *Entry
	// peers are the other live members, and gone the members with a verdict. The order
	// depends only on the calls.
	peers, gone []*Entry
	// The first heardCount peers were heard. distrustsUnheard: the others may not exist.
	heardCount       int
	distrustsUnheard bool
	// removedCount is the number of removed members in gone.
	removedCount int

	// counterLimit is the greatest accepted counter of a generation.
	counterLimit uint32

	digest  digest
	version uint64

	certificates   certificates
	forgottenCount uint64
	// nextExpiryAt is the earliest time at which Expire forgets a member in gone, or earlier.
	nextExpiryAt Instant

	owners ownerDecoder
	// stateBytes is the memory for the replicated state of all other nodes.
	stateBytes int
	aside      asideStates
	// droppedStates are the results of the next TakeDroppedState.
	droppedStates []DroppedState
	scratch       reconcileScratch
}

// NewTable returns an empty table. It returns an error if the node ID or a number of the
// configuration is invalid.
func NewTable(cfg TableConfig) (*Table, error) {
	cfg = cfg.withDefaults()
	if err := CheckID(cfg.Self); err != nil {
		return nil, err
	}
	if cfg.MaxMembers < 1 || cfg.MaxCertificates < 1 || cfg.StateMemory < 1 || cfg.KeepDeadFor < 0 || cfg.KeepRemovedFor < 0 || cfg.KeepAheadFor < 0 {
		return nil, errors.New("membership: TableConfig: limits and durations must be positive")
	}
	return newTable(cfg), nil
}

func newTable(cfg TableConfig) *Table {
	return &Table{
		cfg: cfg, seed: clusterSeed(cfg.Cluster), selfKey: wire.Key(cfg.Self), counterLimit: MaxCounter,
		byID: newEntryIndex(cfg.Seed), byKey: newEntryIndex(cfg.Seed), byAge: newAgeList(), digest: newDigest(),
		certificates: newCertificates(cfg.MaxCertificates), owners: newOwnerDecoder(), nextExpiryAt: Never,
		aside: asideStates{byKey: make(map[uint64]asideState)},
	}
}

// RecordOf returns the record of a node ID. For a forgotten member, it returns the death
// certificate as a record without an owner part. The owner part belongs to the table and
// must not be changed.
func (t *Table) RecordOf(id string) (rec hearsayv1.NodeRecord, ok bool) {
	if e := t.LookupID(id); e != nil {
		return e.Record(), true
	}
	c, ok := t.certificates.find(wire.Key(id))
	if !ok {
		return rec, false
	}
	return c.record(id), true
}

// LimitCounters sets the greatest counter that Merge accepts in a generation.
func (t *Table) LimitCounters(limit uint32) { t.counterLimit = limit }

// Accepts reports whether Merge accepts records of a generation.
func (t *Table) Accepts(g Generation) bool { return g.Valid() && g.Counter() <= t.counterLimit }

// KnownGeneration returns the greatest known generation of a node ID, also of a forgotten
// member. It returns 0 if there is none.
func (t *Table) KnownGeneration(id string) Generation {
	rec, _ := t.RecordOf(id)
	return Generation(rec.Generation)
}

// SelfKey returns the key of the table's own node.
func (t *Table) SelfKey() uint64 { return t.selfKey }

// Self returns the entry of the table's own node, or nil before the first BeginGeneration.
func (t *Table) Self() *Entry { return t.self }

// LookupAddress returns a member that publishes an address, or nil. It prefers live members,
// then the smallest key. An empty network matches all networks. It searches all entries.
func (t *Table) LookupAddress(network string, address netip.AddrPort) *Entry {
	for _, entries := range [2][]*Entry{t.peers, t.gone} {
		var found *Entry
		for _, e := range entries {
			if e.ListensAt(network, address) && (found == nil || e.key < found.key) {
				found = e
			}
		}
		if found != nil {
			return found
		}
	}
	return nil
}

// Peers returns the live members without the table's own node. Suspects are included. The
// order is arbitrary but deterministic. The slice is valid until the next change of the
// table.
func (t *Table) Peers() []*Entry { return t.peers }

// Gone returns the dead and removed members without the table's own node. The order is
// arbitrary but deterministic. The slice is valid until the next change of the table.
func (t *Table) Gone() []*Entry { return t.gone }

// LiveCount returns the number of live members, including suspects and the table's own
// node.
func (t *Table) LiveCount() int {
	n := len(t.peers)
	if t.self != nil && t.self.Live() {
		n++
	}
	return n
}

// Len returns the number of entries: live, dead and removed members.
func (t *Table) Len() int { return t.byID.count }
