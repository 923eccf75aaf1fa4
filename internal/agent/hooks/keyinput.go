package hooks

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// Each run copies its keys and values, so they are limited to maxKeyBytes, with entryOverhead for each key.
const (
	maxKeyBytes   = 16 << 20
	entryOverhead = 128
)

// keyInput is what one run of a key handler gets. The names of its fields in JSON are stable.
type keyInput struct {
	// IsStart is true until a run has succeeded.
	IsStart bool            `json:"start"`
	Changes []keyChange     `json:"changes"`
	Entries []admin.KVEntry `json:"entries"`
}

type keyChange struct {
	Key       string `json:"key"`
	IsRemoved bool   `json:"removed,omitempty"`
}

// job returns the run of a key handler for an input. No variable has a text of a member.
func (k keySubject) job(in keyInput) program.Job {
	job := program.Job{Timeout: k.Timeout, Variables: map[program.Variable]string{
		"EVENT": "changed", "KEY": k.Key, "PREFIX": k.Prefix, "COUNT": strconv.Itoa(len(in.Entries)),
	}}
	if in.IsStart {
		job.Variables["EVENT"] = "start"
	}
	if k.Input == "value" {
		if len(in.Entries) > 0 {
			job.Input = contentOf(in.Entries[0])
		}
		return job
	}
	text, err := json.Marshal(in)
	if err != nil {
		panic("BUG: the input of a key handler cannot be encoded: " + err.Error())
	}
	job.Input = append(text, '\n')
	return job
}

// contentOf returns a value, or the digits of a counter.
func contentOf(e admin.KVEntry) []byte {
	if e.Counter != nil {
		return strconv.AppendInt(nil, *e.Counter, 10)
	}
	return e.Value
}

var errOnlyRead = errors.New("the update only reads")

// read returns the selected entries of one instant, sorted by key.
func (k keySubject) read(kv *kvv1.KVState) ([]admin.KVEntry, error) {
	entries, size := []admin.KVEntry{}, 0
	err := kv.Update(func(instant *kvv1.KVState) error {
		for e := range k.entries(instant) {
			size += len(e.Key) + len(e.Value) + entryOverhead
			if size > maxKeyBytes {
				return fmt.Errorf("the keys with the prefix %q take more than %d MiB: give a longer prefix", k.Prefix, maxKeyBytes>>20)
			}
			entries = append(entries, e)
		}
		return errOnlyRead
	})
	if !errors.Is(err, errOnlyRead) {
		return nil, err
	}
	slices.SortFunc(entries, func(a, b admin.KVEntry) int { return cmp.Compare(a.Key, b.Key) })
	return entries, nil
}

// entries yields the selected values, and then the counters that no value hides.
func (k keySubject) entries(kv *kvv1.KVState) iter.Seq[admin.KVEntry] {
	return func(yield func(admin.KVEntry) bool) {
		for key, value := range selected(k, kv.Values.WithPrefix(k.start())) {
			if !yield(admin.KVEntry{Key: key, Value: append([]byte{}, value.Data...)}) {
				return
			}
		}
		for key, sum := range selected(k, kv.Counters.WithPrefix(k.start())) {
			if _, isHidden := kv.Values.Get(key); !isHidden && !yield(admin.KVEntry{Key: key, Counter: &sum}) {
				return
			}
		}
	}
}

// selected yields the selected keys among those that begin with k.start. A single key is the first of these.
func selected[V any](k keySubject, candidates clusterstate.Subset[string, V]) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for key, value := range candidates.All() {
			if !k.selects(key) || !yield(key, value) {
				return
			}
		}
	}
}

// digests stands for some entries, by key.
type digests map[string]digest

type digest struct {
	content   [sha256.Size]byte
	isCounter bool
}

func digestsOf(entries []admin.KVEntry) digests {
	all := make(digests, len(entries))
	for _, e := range entries {
		all[e.Key] = digest{sha256.Sum256(contentOf(e)), e.Counter != nil}
	}
	return all
}

// changesSince returns the keys that differ, sorted.
func (d digests) changesSince(before digests) []keyChange {
	all := []keyChange{}
	for key, now := range d {
		if now != before[key] {
			all = append(all, keyChange{Key: key})
		}
	}
	for key := range before {
		if _, exists := d[key]; !exists {
			all = append(all, keyChange{Key: key, IsRemoved: true})
		}
	}
	slices.SortFunc(all, func(a, b keyChange) int { return cmp.Compare(a.Key, b.Key) })
	return all
}
