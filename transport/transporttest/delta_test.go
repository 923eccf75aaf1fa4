package transporttest_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang/mock/gomock"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/gen/mocks/mocktransport"
	"github.com/hearsay-gossip/hearsay/internal/node/replicas/testschema/gen/after"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/transporttest"
)

var _ gomock.GotFormatter = (*transporttest.DeltaMatcher)(nil)

// watchedPair starts two members, of which the first sends through link. It returns their replicas.
func watchedPair(t *testing.T, link transport.Transport) (own, other *after.WorkerReplica) {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	go memory.Drive(t.Context(), network, 10*time.Millisecond)
	var seeds []string
	start := func(id string, opener transport.Opener) *after.WorkerReplica {
		node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: id, Cluster: "test", Seeds: seeds, Transport: opener})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { node.Close() })
		seeds = []string{node.LocalAddr().String()}
		workers, err := hearsay.Attach(node, after.NewWorkerReplica())
		if err != nil {
			t.Fatal(err)
		}
		return workers
	}
	return start("n1", transporttest.Watch(memory.Config{Network: network}, link)), start("n2", memory.Config{Network: network})
}

// publish replaces the state of n1, and requires that it arrives.
func publish(t *testing.T, own, other *after.WorkerReplica, worker *after.Worker) {
	t.Helper()
	if err := own.Set(worker); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Second)
	if got, ok := other.Of("n1"); !ok || !got.Equal(worker) {
		t.Fatalf("n2 has %.200v", fmt.Sprint(got))
	}
}

// sentFor returns the envelopes that a member sends while it publishes each message in turn.
func sentFor(t *testing.T, workers ...*after.Worker) (sent []transport.Outbound) {
	testenv.Virtual(t, func(t *testing.T) {
		var mu sync.Mutex
		link := mocktransport.NewMockTransport(gomock.NewController(t))
		link.EXPECT().Send(gomock.Any()).AnyTimes().Do(func(out transport.Outbound) {
			mu.Lock()
			defer mu.Unlock()
			sent = append(sent, transport.Outbound{Target: out.Target, Envelope: out.Envelope.Clone()})
		})
		own, other := watchedPair(t, link)
		for _, worker := range workers {
			publish(t, own, other, worker)
		}
	})
	return sent
}

// matched returns the envelopes that a matcher accepts.
func matched(matcher gomock.Matcher, sent []transport.Outbound) (matches []transport.Outbound) {
	for _, out := range sent {
		if matcher.Matches(out) {
			matches = append(matches, out)
		}
	}
	return matches
}

// blob returns a value that travels in chunks, with its last byte.
func blob(last byte) []byte { return append(bytes.Repeat([]byte("0123456789"), 20_000), last) }

// chosen returns a message whose oneof has a case other than the first.
func chosen(number int32) *after.Worker {
	return &after.Worker{Choice: &after.Worker_Number{Number: number}}
}

func TestMatchersSeeEachKindOfField(t *testing.T) {
	for name, c := range map[string]struct {
		// different has other values in the same places as published. elsewhere also has another field or key.
		published, different, elsewhere *after.Worker
	}{
		"scalar":  {&after.Worker{Load: 8}, &after.Worker{Load: 9}, &after.Worker{Ratio: 8}},
		"message": {&after.Worker{Part: &after.Part{Name: "a"}}, &after.Worker{Part: &after.Part{}}, &after.Worker{Ban: &after.Part{Name: "a"}}},
		"oneof":   {chosen(8), chosen(0), &after.Worker{Load: 8}},
		"chunks":  {&after.Worker{Blob: blob(1)}, &after.Worker{Blob: blob(2)}, &after.Worker{Blob: blob(1), Load: 8}},
		"text key": {
			&after.Worker{Pairs: map[string]string{"": "x", "b": ""}},
			&after.Worker{Pairs: map[string]string{"": "x", "b": "y"}},
			&after.Worker{Pairs: map[string]string{"c": ""}},
		},
		"number key": {
			&after.Worker{Shards: map[int32]string{-300: "x"}},
			&after.Worker{Shards: map[int32]string{-300: "y"}},
			&after.Worker{Shards: map[int32]string{300: "x"}},
		},
		"several envelopes": {
			&after.Worker{Load: 8, Blob: blob(1), Pairs: map[string]string{"a": string(blob(1))}},
			&after.Worker{Load: 9, Blob: blob(1), Pairs: map[string]string{"a": string(blob(1))}},
			&after.Worker{Load: 8, Title: "never sent"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := func(matches bool, matcher gomock.Matcher, sent []transport.Outbound) {
				t.Helper()
				if count := len(matched(matcher, sent)); (count > 0) != matches {
					t.Errorf("%d envelopes are %v", count, matcher)
				}
			}
			set := sentFor(t, c.published)
			want(true, transporttest.Delta(c.published), set)
			want(false, transporttest.Delta(c.different), set)
			want(false, transporttest.Delta(c.elsewhere), set)
			want(false, transporttest.Deletion(c.published), set)

			deleted := sentFor(t, c.published, &after.Worker{})
			want(true, transporttest.Deletion(c.published), deleted)
			want(true, transporttest.Deletion(c.different), deleted)
			want(false, transporttest.Deletion(c.elsewhere), deleted)
			want(false, transporttest.Delta(c.different), deleted)
		})
	}
}

func TestDeltaIgnoresOtherFieldsAndOtherTypes(t *testing.T) {
	sent := sentFor(t, &after.Worker{Title: "1.0", Load: 8})
	if len(matched(transporttest.Delta(&after.Worker{Title: "1.0"}), sent)) == 0 {
		t.Error("one of two fields does not match")
	}
	for _, out := range sent {
		for i := range out.Envelope.State {
			out.Envelope.State[i].Type++
			for j := range out.Envelope.State[i].Changes {
				out.Envelope.State[i].Changes[j].Type = 0
			}
		}
	}
	if len(matched(transporttest.Delta(&after.Worker{Title: "1.0"}), sent)) > 0 {
		t.Error("the same bytes of another type match")
	}
	for _, argument := range []any{nil, "text", transport.Outbound{}, transport.Outbound{Envelope: &hearsayv1.Envelope{}}} {
		matcher := transporttest.Delta(&after.Worker{Load: 8})
		if matcher.Matches(argument) {
			t.Errorf("%s matches", matcher.Got(argument))
		}
	}
}

func TestChunksOfTwoValuesDoNotAddUp(t *testing.T) {
	wrongStart := blob(1)
	wrongStart[0]++
	sent := sentFor(t, &after.Worker{Blob: blob(2)}, &after.Worker{Blob: wrongStart})
	if matcher := transporttest.Delta(&after.Worker{Blob: blob(1)}); len(matched(matcher, sent)) > 0 {
		t.Errorf("an envelope is %v", matcher)
	}
}

func TestRefusedChangesAreSentAgain(t *testing.T) {
	for name, worker := range map[string]*after.Worker{"small": {Load: 8}, "in chunks": {Blob: blob(1)}} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				link := mocktransport.NewMockTransport(gomock.NewController(t))
				for _, matcher := range []gomock.Matcher{transporttest.Delta(worker), transporttest.Deletion(worker)} {
					link.EXPECT().Send(matcher).Return(transport.ErrQueueFull)
					link.EXPECT().Send(matcher).MinTimes(1)
				}
				link.EXPECT().Send(gomock.Any()).AnyTimes()
				own, other := watchedPair(t, link)
				publish(t, own, other, worker)
				publish(t, own, other, &after.Worker{})
			})
		})
	}
}

func TestMessagesSayWhatWasSentInstead(t *testing.T) {
	entry := &after.Worker{Shards: map[int32]string{-300: ""}}
	sent := sentFor(t, &after.Worker{Load: 9, Shards: map[int32]string{-300: "x"}, Blob: blob(1)}, &after.Worker{})
	matcher := transporttest.Delta(&after.Worker{Load: 8})
	matched(matcher, sent)
	var got strings.Builder
	for _, out := range sent {
		fmt.Fprintln(&got, matcher.Got(out))
	}
	contains := func(text, part string) {
		t.Helper()
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
	contains(matcher.String(), fmt.Sprintf("a delta of mixed.v1.Worker that sets %+v (other changes so far: ", &after.Worker{Load: 8}))
	contains(got.String(), "without a delta of mixed.v1.Worker")
	for _, change := range []string{
		fmt.Sprintf("sets %+v", &after.Worker{Load: 9}), "sets blob to 200005 bytes, in chunks", "deletes load", fmt.Sprintf("deletes %+v", entry),
	} {
		contains(matcher.String(), change)
		contains(got.String(), change)
	}
	if text := transporttest.Delta(&after.Worker{Blob: blob(1)}).String(); len(text) > 500 {
		t.Errorf("the text for a large value has %d bytes", len(text))
	}
}

func TestEmptyMessageIsRefusedWithARemedy(t *testing.T) {
	defer func() {
		if text := fmt.Sprint(recover()); !strings.Contains(text, "mixed.v1.Worker is empty") || !strings.Contains(text, "Deletion") {
			t.Errorf("the panic is %s", text)
		}
	}()
	transporttest.Delta(&after.Worker{Load: 0})
}

func TestRefusedEnvelopeIsNotSentAndHasASendError(t *testing.T) {
	network, err := memory.NewNetwork(memory.NetworkConfig{})
	if err != nil {
		t.Fatal(err)
	}
	link := mocktransport.NewMockTransport(gomock.NewController(t))
	watched, err := transporttest.Watch(memory.Config{Network: network}, link).Open(transport.LocalNode{NodeID: "n1", Cluster: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer watched.Close()
	out := transport.Outbound{Target: netip.MustParseAddrPort("10.0.0.2:7946"), Envelope: &hearsayv1.Envelope{}}
	before := watched.Info().Stats
	for _, refusal := range []error{transport.ErrQueueFull, &transport.SendError{Target: out.Target, Err: transport.ErrQueueFull}} {
		link.EXPECT().Send(out).Return(refusal)
		failure, ok := errors.AsType[*transport.SendError](watched.Send(out))
		if !ok || failure.Target != out.Target || failure.Err != transport.ErrQueueFull {
			t.Errorf("for %v, Send returns %v", refusal, failure)
		}
	}
	if now := watched.Info().Stats; now != before {
		t.Errorf("the real transport has counted %+v", now)
	}
}
