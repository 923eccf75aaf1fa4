package sharded

import (
	"fmt"
	"slices"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
	"github.com/hearsay-gossip/hearsay/placement/sharded/internal/keyindex"
)

// keyProblem says why one key cannot be replicated between a leaseholder and a follower, as when it is too large or a Store
// rejects it. Replication goes on without that key and retries it, so that only the requests for this key fail.
type keyProblem struct {
	key string
	// Version is the version that the receiver lacks.
	keyindex.Version
	reason string
	// isFinal is true if only another write of the key can help.
	isFinal bool
	// isUnreadable is true if the leaseholder lacks the key because the follower's Store cannot read it.
	isUnreadable bool
}

func problemOf(p *shardedv1.KeyProblem) *keyProblem {
	return &keyProblem{
		key:     string(p.Key),
		Version: keyindex.Version{Fence: p.Fence, Time: p.Time},
		reason:  p.Reason,
		isFinal: p.IsFinal,
	}
}

func (p *keyProblem) refusal() *refusal {
	return &refusal{text: fmt.Sprintf("the key %.200q cannot be replicated: %s", p.key, p.reason), isFinal: p.isFinal}
}

// keyProblems is a queue of keys to retry, with one problem for each. The zero value is empty.
type keyProblems struct {
	// keys has each key of byKey once, in the order of the next attempts.
	keys []string
	// byKey has the latest problem of each key.
	byKey map[string]*keyProblem
}

func (k *keyProblems) add(p *keyProblem) {
	if k.byKey[p.key] == nil {
		k.keys = append(k.keys, p.key)
		if k.byKey == nil {
			k.byKey = map[string]*keyProblem{}
		}
	}
	k.byKey[p.key] = p
}

// retain removes the problems that do not meet a condition.
func (k *keyProblems) retain(condition func(*keyProblem) bool) {
	k.keys = slices.DeleteFunc(k.keys, func(key string) bool {
		if condition(k.byKey[key]) {
			return false
		}
		delete(k.byKey, key)
		return true
	})
}

// rotate moves the first keys to the end, so that keys that always fail do not keep the others from their attempts.
func (k *keyProblems) rotate(tried int) {
	tried = min(tried, len(k.keys))
	k.keys = slices.Concat(k.keys[tried:], k.keys[:tried])
}
