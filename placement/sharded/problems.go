package sharded

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	shardedv1 "github.com/hearsay-gossip/hearsay/placement/sharded/internal/gen/hearsay/sharded/v1"
)

// Errors of Service.Do and Method.Call. Test for them with errors.Is.
var (
	// ErrMoved means that the operation had no effect, because this member does not hold the key or cannot serve it yet.
	ErrMoved = errors.New("sharded: another member holds the key")
	// ErrUnconfirmed means that the write may or may not take effect.
	ErrUnconfirmed = errors.New("sharded: the member lost its lease before the write was replicated")
)

// refusal says why a request has failed. It matches ErrMoved or ErrUnconfirmed.
type refusal struct {
	text           string
	mayHaveChanged bool
	// isFinal: another attempt is useless.
	isFinal bool
}

func refusef(format string, args ...any) *refusal {
	return &refusal{text: fmt.Sprintf(format, args...)}
}

func (r *refusal) Error() string { return r.text }

func (r *refusal) Is(target error) bool {
	return r.mayHaveChanged && target == ErrUnconfirmed || !r.mayHaveChanged && target == ErrMoved
}

// refusalOf returns a copy of an error as a refusal.
func refusalOf(err error) *refusal {
	if r, ok := errors.AsType[*refusal](err); ok {
		return new(*r)
	}
	return &refusal{text: strings.TrimPrefix(err.Error(), "sharded: "), mayHaveChanged: errors.Is(err, ErrUnconfirmed)}
}

// inDoubt returns an error as the refusal of a request that may have run.
func inDoubt(err error) *refusal {
	r := refusalOf(err)
	r.mayHaveChanged = true
	return r
}

// outcomeOf returns an error, which may be nil, for another member.
func outcomeOf(err error) *shardedv1.Outcome {
	if err == nil {
		return nil
	}
	r := refusalOf(err)
	return &shardedv1.Outcome{Problem: reasonOf(r), MayHaveChanged: r.mayHaveChanged, IsFinal: r.isFinal}
}

// errorOf undoes outcomeOf.
func errorOf(o *shardedv1.Outcome) error {
	if o == nil {
		return nil
	}
	return &refusal{o.Problem, o.MayHaveChanged, o.IsFinal}
}

// maxReasonBytes limits the texts that members send each other.
const maxReasonBytes = 1000

// reasonOf returns the text of an error, as a message can carry it.
func reasonOf(err error) string {
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxReasonBytes)], "?")
}

// keyProblem is a version of a key that does not reach a member.
type keyProblem struct {
	key string
	version
	reason  string
	isFinal bool
	// isFresh: the version is not confirmed.
	isFresh bool
}

func problemOf(p *shardedv1.KeyProblem) *keyProblem {
	return &keyProblem{key: string(p.Key), version: version{p.Fence, p.Time}, reason: p.Reason, isFinal: p.IsFinal}
}

// problemsOf returns the entries that merge has refused.
func problemsOf(all []shardedv1.ShardEntry, refused map[int]error) (problems []shardedv1.KeyProblem) {
	for i := 0; i < len(all) && len(problems) < len(refused); i++ {
		if err := refused[i]; err != nil {
			problems = append(problems, shardedv1.KeyProblem{Key: all[i].Key, Fence: all[i].Fence, Time: all[i].Time, Reason: reasonOf(err)})
		}
	}
	return problems
}

func (p *keyProblem) refusal() *refusal {
	return &refusal{text: fmt.Sprintf("the key %.200q cannot be replicated: %s", p.key, p.reason), isFinal: p.isFinal}
}

// keyProblems has the problems of some keys. keys is in the order of the next attempts.
type keyProblems struct {
	keys  []string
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

func (k *keyProblems) copyKeys() []string { return slices.Clone(k.keys) }
