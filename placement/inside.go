package placement

import (
	"bytes"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/replicas"
	"github.com/hearsay-gossip/hearsay/placement/internal/inside"
)

func init() {
	inside.Start = func(node hearsay.AnyNode, config any, annex []byte) (any, error) {
		return start(node, config.(Config), annex)
	}
	inside.Attach = func(shards any, wake func()) inside.Shards {
		s := shards.(*Shards)
		s.startHolding()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.wake = wake; s.reviewer != nil {
			s.reviewer.keepsUntilRelease = true
		}
		return opened{s, new(replicas.Cursor)}
	}
}

// opened implements inside.Shards.
type opened struct {
	s      *Shards
	cursor *replicas.Cursor
}

// Tenure implements inside.Shards.
func (o opened) Tenure(shard int) (fence uint64, isValid bool) {
	c := o.s.custody.Load()
	if c == nil || o.IsClosed() {
		return 0, false
	}
	lapses := c.lapses.Load() // first, because a review clears the tokens before it raises this
	if fence = c.taken[shard].Load(); fence == 0 {
		return 0, false
	}
	contact := o.s.node.Contact()
	if contact.Lapses != lapses {
		return 0, false
	}
	return fence, o.s.isInContact(contact)
}

// InContact implements inside.Shards.
func (o opened) InContact() bool { return o.s.isInContact(o.s.node.Contact()) }

// Explain implements inside.Shards.
func (o opened) Explain() string { return o.s.explain() }

// IsClosed implements inside.Shards.
func (o opened) IsClosed() bool { return o.s.current.Load().isLast }

// Changed implements inside.Shards.
func (o opened) Changed(view *hearsay.View) []string { return o.cursor.Advance(view, o.s.replica) }

// Member implements inside.Shards.
func (o opened) Member(view *hearsay.View, id string) (inside.Member, bool) {
	m, _ := view.Get(id)
	p := o.s.entryOf(m)
	if p == nil {
		return inside.Member{}, false
	}
	return inside.Member{Member: m, Shards: int(p.Shards), Ready: p.Ready, Claims: p.Claims, Fence: p.Fence, Annex: p.Annex}, true
}

// Publish implements inside.Shards.
func (o opened) Publish(annex []byte, ready, unready []int) {
	s := o.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed || s.node.Observer() {
		return
	}
	s.isUnpublished = s.isUnpublished || !bytes.Equal(s.annex, annex)
	s.annex = annex
	s.setUnready(unready)
	if s.setReady(ready); s.isUnpublished {
		s.publishReady()
	}
}
