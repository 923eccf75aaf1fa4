package locktable

import (
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/node/locks"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
)

// maxGrantSlots keeps a grant within a few datagrams, because it travels with a lease.
const maxGrantSlots = 1024

// Plan builds the next command for a table. A lock that the command frees goes to its next holder in the same command, so a
// handover takes one commit. Safety does not depend on a plan: Apply checks each part again.
type Plan struct {
	Command quorumv1.Command

	table *Table
	// isFree has the locks that the command changes, and widths the names for which it has grants.
	isFree map[lock]bool
	widths map[string]uint32
}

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

// Release frees locks, unless that has been done.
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

// Grant gives a session the free ones of the locks that it wants. Call it after Expire and Release.
func (p *Plan) Grant(session uint64, want quorumv1.Want) {
	width, isInUse := p.widths[want.Name]
	if s := p.table.sets[want.Name]; s != nil {
		width, isInUse = s.width, true
	}
	if isInUse && width != want.Width {
		return
	}
	var free []uint32
	for slot := range locks.Bitmap(want.Slots).All() {
		l := lock{want.Name, uint32(slot)}
		isFree, isChanged := p.isFree[l]
		if l.slot < want.Width && (isFree || !isChanged && p.table.Token(l.name, l.slot) == 0) {
			p.isFree[l], free = false, append(free, l.slot)
		}
	}
	for slots := range slices.Chunk(free, maxGrantSlots) {
		p.widths[want.Name] = want.Width
		p.Command.Grant = append(p.Command.Grant, quorumv1.Grant{Session: session, Name: want.Name, Width: want.Width, Slots: slots})
	}
}
