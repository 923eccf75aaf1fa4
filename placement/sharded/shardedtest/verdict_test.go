package shardedtest_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
)

// forgetful is a Store that drops what other members send.
type forgetful struct{ *texts }

func (forgetful) Load(string, []byte) error { return nil }

func startForgetful(m *shardedtest.Member) (shardedtest.Client, error) {
	s := &texts{files: map[string][]byte{}}
	service, err := m.Start(forgetful{s})
	if err != nil {
		return nil, err
	}
	return s.handleCalls(service)
}

// withClient returns the start of a correct service, with another client in front of it.
func withClient(wrap func(context.Context, shardedtest.Operation, shardedtest.Client) (string, error)) func(*shardedtest.Member) (shardedtest.Client, error) {
	return func(m *shardedtest.Member) (shardedtest.Client, error) {
		client, err := variant{}.start(m)
		return func(ctx context.Context, op shardedtest.Operation) (string, error) { return wrap(ctx, op, client) }, err
	}
}

func TestFaultyServicesAreRefused(t *testing.T) {
	testenv.Slow(t)
	for want, start := range map[string]func(*shardedtest.Member) (shardedtest.Client, error){
		"no order of the operations": startForgetful,
		"was appended twice": withClient(func(ctx context.Context, op shardedtest.Operation, do shardedtest.Client) (string, error) {
			if op.Kind == shardedtest.Append {
				op.Word += op.Word
			}
			return do(ctx, op)
		}),
		"is not served": withClient(func(ctx context.Context, op shardedtest.Operation, do shardedtest.Client) (string, error) {
			if op.Key == "b" {
				return "", hearsay.ErrNotCalled
			}
			return do(ctx, op)
		}),
	} {
		err := errors.New("no seed has failed")
		for i := uint64(0); i < 30 && !strings.Contains(fmt.Sprint(err), want); i++ { // few seeds hide a fault
			_, err = shardedtest.Run(shardedtest.Options{Seed: testenv.Seed(i), Copies: 2, Start: start})
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestEqualSeedsGiveEqualRuns(t *testing.T) {
	testenv.Slow(t)
	seed := testenv.Seed(2)
	var results [2]string
	for i := range results {
		log := sha256.New()
		summary, err := shardedtest.Run(shardedtest.Options{Seed: seed, Start: variantOf(seed).start, Log: log})
		results[i] = fmt.Sprintf("%x %+v %v", log.Sum(nil), summary, err)
	}
	if results[0] != results[1] {
		t.Errorf("seed %d:\n%s\n%s", seed, results[0], results[1])
	}
}

func TestMistakesInStartAreNamed(t *testing.T) {
	for want, start := range map[string]func(*shardedtest.Member) (shardedtest.Client, error){
		"Options.Start is nil":   nil,
		"must call Member.Start": func(*shardedtest.Member) (shardedtest.Client, error) { return nil, nil },
		"no database":            func(*shardedtest.Member) (shardedtest.Client, error) { return nil, errors.New("no database") },
	} {
		if _, err := shardedtest.Run(shardedtest.Options{Start: start}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
