package locktable

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// maxGrantSlots keeps a grant within a few datagrams, because it travels in the response to a renewal, which must not be
// late.
const maxGrantSlots = 1024

// Plan builds the next command for a table. A lock that the command frees goes to its next holder in the same command, so a
// handover takes one commit. Safety does not depend on a plan: Apply checks each part again.
type Plan struct {
	// Command is the command so far. The Raft leader may add to it directly, and then proposes it.
	Command quorumv1.Command

	// table is the state to which the command will apply. The plan does not change it.
	table *Table
	// isFree has the locks that the command changes: true if it frees the lock, and false if it grants it.
	isFree map[lock]bool
	// widths has the number of slots of each name for which the command has grants.
	widths map[string]uint32
}

// lock identifies one lock, by its name and its number within that name.
type lock struct {
	name string
	slot uint32
}

// NewPlan returns an empty plan.
func NewPlan(t *Table) *Plan {
	return &Plan{table: t, isFree: map[lock]bool{}, widths: map[string]uint32{}}
}

// Expire ends a session.
func (p *Plan) Expire(s *Session) {
	p.Command.Expire = append(p.Command.Expire, s.Key)
	for _, g := range s.Grants {
		p.free(g)
	}
}

// Release frees the locks of g, unless the table shows that they have been released.
func (p *Plan) Release(g quorumv1.Grant) {
	if !p.table.Holds(g) {
		return
	}
	p.Command.Release = append(p.Command.Release, g)
	p.free(g)
}

func (p *Plan) free(g quorumv1.Grant) {
	for _, slot := range g.Slots {
		if p.table.Token(g.Name, slot) == g.Token {
			p.isFree[lock{g.Name, slot}] = true
		}
	}
}

// Names returns the name of each lock that the command frees or grants, in any order.
func (p *Plan) Names() (names []string) {
	for l := range p.isFree {
		names = append(names, l.name)
	}
	return names
}

// Grant gives a session each lock in want that is free, or that the command frees. Call it after Expire and Release. It
// grants nothing while the name is in use with another number of slots.
func (p *Plan) Grant(session uint64, want quorumv1.Want) {
	width, isInUse := p.widths[want.Name]
	if s := p.table.sets[want.Name]; s != nil {
		width = s.width
		isInUse = true
	}
	if isInUse && width != want.Width {
		return
	}
	var free []uint32
	for slot := range locks.Bitmap(want.Slots).All() {
		l := lock{want.Name, uint32(slot)}
		isFree, isChanged := p.isFree[l]
		if !isChanged {
			isFree = p.table.Token(l.name, l.slot) == 0
		}
		if l.slot < want.Width && isFree {
			p.isFree[l] = false
			free = append(free, l.slot)
		}
	}
	for slots := range slices.Chunk(free, maxGrantSlots) {
		p.widths[want.Name] = want.Width
		p.Command.Grant = append(p.Command.Grant, quorumv1.Grant{Session: session, Name: want.Name, Width: want.Width, Slots: slots})
	}
}
