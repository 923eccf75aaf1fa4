package topic_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
	topicv1 "github.com/hearsay-gossip/hearsay/topic/internal/gen/hearsay/topic/v1"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// transcript subscribes, and collects a text for each message.
func transcript[T any](t *testing.T, n *sim.Node, of topic.Topic[T], text func(*T) string) *[]string {
	messages, err := of.Subscribe(context.Background(), n)
	must(t, err)
	var lines []string
	n.Go(func() {
		for m := range messages {
			if m.Missed {
				lines = append(lines, "missed")
			} else {
				lines = append(lines, text(m.Value))
			}
		}
	})
	return &lines
}

func publish[T any](n hearsay.AnyNode, to topic.Topic[T], value *T) error {
	p, err := to.Publisher(n)
	if err != nil {
		return err
	}
	return p.Publish(value)
}

func TestSimulatedIncompatibleTypesGiveNotices(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	sender, subscriber := w.Node("n0"), w.Node("n1")
	set, name := new(topicv1.Floor).ProtoDescriptor()
	typed, encoded := topic.New[topicv1.Floor]("t"), topic.Encoded("t", set, name)
	got := transcript(t, subscriber, typed, func(f *topicv1.Floor) string { return fmt.Sprint(f.Sequence) })
	gotEncoded := transcript(t, subscriber, encoded, func(b *[]byte) string { return string(*b) })
	w.run(5 * time.Second)
	must(t, errors.Join(
		publish(sender, typed, &topicv1.Floor{Sequence: 7}),
		publish(sender, topic.New[topicv1.Batch]("t"), &topicv1.Batch{Generation: 9}),
		publish(sender, topic.New[wire.Duration]("t"), nil),
		publish(sender, topic.Bytes("t"), &[]byte{0x10, 9}),
		publish(sender, topic.New[topicv1.Batch]("t"), &topicv1.Batch{After: 9}), // only an unknown field
		publish(sender, encoded, &[]byte{0x10, 8}),
	))
	w.run(5 * time.Second)
	if want := []string{"7", "missed", "missed", "missed", "0", "8"}; !slices.Equal(*got, want) {
		t.Errorf("got %q, want %q", *got, want)
	}
	if want := []string{"\x10\x07", "missed", "missed", "missed", "\x20\x09", "\x10\x08"}; !slices.Equal(*gotEncoded, want) {
		t.Errorf("got %q, want %q", *gotEncoded, want)
	}
	if !w.hasFinding(subscriber, "topic_unreadable") {
		t.Error("there is no finding")
	}
}

// The name of the method and the records are spelled out, because later releases must still accept them.
func TestSimulatedBatchesFromPeersAreChecked(t *testing.T) {
	w := newWorld(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	sender := w.Node("n0")
	got := transcript(t, w.Node("n1"), topic.Bytes("t"), func(b *[]byte) string { return string(*b) })
	send := func(generation hearsay.Generation, after uint64, records ...string) error {
		batch := topicv1.Batch{Topic: "t", Generation: uint64(generation), Process: 1, After: after}
		for _, r := range records {
			batch.Records = append(batch.Records, []byte(r))
		}
		_, err := sender.Call(sender.Context(time.Second), "hearsay.private/topic.v1/Deliver", batch.AppendTo(nil), "n1")
		return err
	}
	own := sender.Generation()
	if send(own+1, 0, "\x00\x00early") == nil || send(own-1, 0, "\x00\x00late") == nil {
		t.Error("a batch of another generation was accepted")
	}
	must(t, errors.Join(
		send(own, 0, "\x00\x00a"),
		send(own, 0, "\x00\x00a", "\x00\x00b"),
		send(own, 0, "\x00\x00a"),
		send(own, 2, "", "\x00", "\x00\x05x", "\x00\x00c"),
		send(own, 1<<64-1, "\x00\x00d"),
	))
	if want := []string{"a", "b", "missed", "missed", "missed", "c", "missed", "d"}; !slices.Equal(*got, want) {
		t.Errorf("got %q, want %q", *got, want)
	}
}

func TestSimulatedMistakesAreRefused(t *testing.T) {
	c, err := sim.New(sim.Options{Nodes: 2, SeedNodes: 1, Seed: testenv.Seed(1), Config: func(i int) hearsay.Config {
		return hearsay.Config{Observer: i == 1}
	}})
	must(t, err)
	defer c.Close()
	must(t, c.Run(10*time.Second))
	member, observer := c.Node("n0"), c.Node("n1")
	for _, name := range []string{"", "a\n", "\xff", strings.Repeat("x", 91)} {
		if publish(member, topic.Bytes(name), nil) == nil {
			t.Errorf("the name %q was accepted", name)
		}
	}
	if _, err := topics[0].Subscribe(context.Background(), observer); !errors.Is(err, hearsay.ErrObserver) {
		t.Errorf("observer: %v", err)
	}
	p, err := topics[0].Publisher(member)
	must(t, err)
	if err := p.Publish(new(make([]byte, topic.MaxBytes+1))); !errors.Is(err, hearsay.ErrTooLarge) {
		t.Errorf("large message: %v", err)
	}
	for i := range 1023 {
		must(t, publish(member, topic.Bytes(fmt.Sprintf("%090d", i)), nil))
	}
	if publish(member, topics[1], nil) == nil {
		t.Error("the number of topics has no limit")
	}
	member.Leave()
	must(t, c.Run(time.Minute))
	if err := p.Publish(nil); !errors.Is(err, hearsay.ErrClosed) {
		t.Errorf("after the leave: %v", err)
	}
}

func TestSimulatedRunsRepeat(t *testing.T) {
	testenv.Slow(t)
	play := func() string {
		w := randomWorld(t, testenv.Seed(2), sim.Link{})
		w.chatter(50, time.Minute)
		w.episode(time.Minute)
		return w.Hash()
	}
	if first, second := play(), play(); first != second {
		t.Error("two runs with one seed differ")
	}
}

func TestRealNodeDeliversConcurrentMessagesBeforeItLeaves(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		start := func(id string, seeds ...string) *hearsay.Node {
			node, err := hearsay.Start(t.Context(), hearsay.Config{
				NodeID: id, Cluster: "test", Seeds: seeds, Seed: testnode.Seed(t), Transport: udp.Config{Conn: testnode.Socket(t), Insecure: true},
			})
			must(t, err)
			t.Cleanup(func() { node.Close() })
			return node
		}
		const writers, each = 4, 100
		pairs := topic.Bytes("pairs")
		subscriber := start("subscriber")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		messages, err := pairs.Subscribe(ctx, subscriber)
		must(t, err)
		time.Sleep(10 * time.Second)

		sender := start("sender", subscriber.LocalAddr().String())
		var group sync.WaitGroup
		for writer := range byte(writers) {
			group.Go(func() {
				for i := range byte(each) {
					brief, stop := context.WithCancel(ctx)
					_, err := pairs.Subscribe(brief, sender)
					if err := errors.Join(err, publish(sender, pairs, &[]byte{writer, i})); err != nil {
						t.Error(err)
					}
					stop()
					time.Sleep(time.Millisecond)
				}
			})
		}
		group.Wait()
		must(t, sender.Leave(ctx))

		var next [writers]byte
		for m := range messages {
			if m.Missed || (*m.Value)[1] != next[(*m.Value)[0]] {
				t.Fatalf("got %+v after %v", m, next)
			}
			next[(*m.Value)[0]]++
		}
		if got := subscriber.Stats().Libraries["topic"].Counters["received"]; slices.Min(next[:]) != each || got != writers*each {
			t.Errorf("got %v messages, and counted %v", next, got)
		}
	})
}
