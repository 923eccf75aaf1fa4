package legacy

import (
	"errors"
	"math/rand/v2"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
	"github.com/hearsay-gossip/hearsay/internal/node/nodecore"
	"github.com/hearsay-gossip/hearsay/transport"
)

// AttachReplica is for hearsay.RuntimeOf. If the node lacks the method, the answer has what its other methods show.
func (p partial) AttachReplica(r hearsay.Replica) (hearsay.Replica, error) {
	if n, ok := p.node.(interface {
		AttachReplica(hearsay.Replica) (hearsay.Replica, error)
	}); ok {
		return n.AttachReplica(r)
	}
	query, ok := r.(*nodeapi.RuntimeQuery)
	if !ok {
		return nil, errors.New("this Node lacks AttachReplica: pass a hearsay.AnyNode")
	}
	query.Answer = p.runtime()
	return r, nil
}

func (p partial) runtime() *nodeapi.Runtime {
	var r nodeapi.Runtime
	if _, ok := p.node.(timeLimiter); ok {
		r.IsSimulated = nodeapi.HasVirtualTime(p)
	}
	if n, ok := p.node.(interface{ Rand() *rand.Rand }); ok && r.IsSimulated {
		r.Rand = n.Rand()
	}
	if n, ok := p.node.(interface {
		Keys() []transport.Key
		Stats() hearsay.Stats
	}); ok {
		r.IsEncrypted = func() bool { return nodecore.AllEncrypt(n.Stats().Networks, n.Keys()) }
	}
	return &r
}
