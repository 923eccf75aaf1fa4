package topic_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
)

func TestBadLinksOfSomeSubscribersDelayNoOther(t *testing.T) {
	testenv.Slow(t)
	for name, link := range map[string]sim.Link{
		"200ms":   {Latency: 200 * time.Millisecond},
		"700ms":   {Latency: 700 * time.Millisecond},
		"jitter":  {Latency: time.Millisecond, Spread: 300 * time.Millisecond},
		"loss":    {Latency: 50 * time.Millisecond, Loss: 0.3},
		"silence": {Loss: 1},
	} {
		for _, test := range []struct{ troubled, size int }{{1, 1000}, {1, 10_000}, {5, 2000}} {
			t.Run(fmt.Sprint(name, test), func(t *testing.T) {
				if worst := worstDelayBesideBadLinks(t, test.troubled, test.size, link); worst > 100*time.Millisecond {
					t.Errorf("a message to the healthy subscriber took %v", worst)
				}
			})
		}
	}
}

// worstDelayBesideBadLinks publishes two streams of 100 messages a second on the first node, and returns the longest delay to the
// second. Between the streams, the links to all further nodes turn bad.
func worstDelayBesideBadLinks(t *testing.T, troubled, size int, link sim.Link) (worst time.Duration) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	events, missing := topic.Bytes("events"), 0
	var c *sim.Cluster
	c, err := sim.New(sim.Options{Nodes: 2 + troubled, Seed: testenv.Seed(1), Converged: true, Main: func(n *sim.Node) error {
		messages, err := events.Subscribe(context.Background(), n)
		n.Go(func() {
			for m := range messages {
				if !m.Missed && n.Index() == 1 {
					worst = max(worst, c.Now()-time.Duration(binary.BigEndian.Uint64(*m.Value)))
					missing--
				}
			}
		})
		return err
	}})
	check(err)
	defer c.Close()
	nodes := c.Nodes()
	publisher, err := events.Publisher(nodes[0])
	check(err)
	stream := func(count int) {
		for range count {
			message := make([]byte, size)
			binary.BigEndian.PutUint64(message, uint64(c.Now()))
			missing++
			check(publisher.Publish(&message))
			check(c.Run(10 * time.Millisecond))
		}
		check(c.Run(5 * time.Second))
	}
	check(c.Run(8 * time.Second))
	stream(200)
	worst = 0
	for _, n := range nodes[2:] {
		c.SetLink(nodes[0], n, link)
	}
	stream(600)
	if missing != 0 {
		t.Errorf("the healthy subscriber lacks %d messages", missing)
	}
	return worst
}
