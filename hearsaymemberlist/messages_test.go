package hearsaymemberlist

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestMessagesOfAPacketKeepTheOrderOfTheOriginal(t *testing.T) {
	for _, mode := range []Mode{plain, Both, Alone} {
		simulate(t, func(c *cluster) {
			all := c.form(mode, mode)
			for _, text := range []string{"1", "2", "3"} {
				all[0].queue.QueueBroadcast(broadcast(text))
			}
			time.Sleep(time.Second)
			// The original hands a packet's messages to another goroutine, which may overtake it.
			if got := all[1].received(); len(got) != 3 || mode == Alone && !slices.Equal(got, []string{"1", "2", "3"}) {
				c.Errorf("%s: got %q", mode, got)
			}
		})
	}
}

// filler always has broadcasts that fill the limit. It records the largest limit.
type filler struct {
	*program
	size    int // of a message; 0 for the limit
	largest *int
}

func (f filler) GetBroadcasts(overhead, limit int) (messages [][]byte) {
	f.locked(func() { *f.largest = max(*f.largest, limit-overhead) })
	size := limit - overhead
	if f.size > 0 {
		size = f.size
	}
	for i := 0; (i+1)*(size+overhead) <= limit; i++ {
		messages = append(messages, fmt.Appendf(nil, "%*d", size, i))
	}
	return messages
}

// A broadcast that fits the original but not the bridge would stay in the queue for ever.
func TestBroadcastsAndPacketsHaveTheSizesOfTheOriginal(t *testing.T) {
	for _, test := range []struct {
		label string
		key   []byte
		size  int
	}{{"", nil, 0}, {"", secret, 0}, {"label", secret, 0}, {"label", nil, 134}, {"", secret, 10}} {
		type sizes struct{ broadcast, packet, received, count int }
		measure := func(mode Mode) (s sizes) {
			simulate(t, func(c *cluster) {
				c.configure = func(p *program) {
					p.conf.Label, p.conf.SecretKey, p.conf.EnableCompression = test.label, test.key, false
					if p.host == 1 {
						p.conf.Delegate = filler{p, test.size, &s.broadcast}
					}
				}
				c.setLoss(func(_, _ string, packet []byte) bool { s.packet = max(s.packet, len(packet)); return false })
				receiver := c.form(mode, mode)[1]
				s.received = len(slices.MaxFunc(receiver.received(), func(a, b string) int { return len(a) - len(b) }))
				s.count = len(receiver.received())
			})
			return s
		}
		want, got := measure(plain), measure(Alone)
		if got.broadcast != want.broadcast || got.received != want.received || test.size > 0 && got.count < want.count || got.packet > max(want.packet, 1400) {
			t.Errorf("%+v: the bridge has %+v, the original %+v", test, got, want)
		}
	}
}

func TestPushPullSpreadsStateBothWays(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) {
			if p.host > 1 {
				p.conf.PushPullInterval = 0
			}
		}
		all := c.form(mode, mode)
		all[0].learn("a")
		all[1].learn("b")
		c.await(patience, "both facts", func(p *program) bool {
			return string(p.LocalState(false)) == "state a b" && len(p.lines("state of a join")) == 1
		})
	})
}

func TestDirectMessagesTravelAlsoAfterLeave(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.configure = func(p *program) { p.conf.EnableCompression = false }
		all := c.form(mode, mode)
		to, large := all[1].LocalNode(), strings.Repeat("x", 8<<20)
		for i, err := range []error{all[0].Leave(0), all[0].SendReliable(to, []byte(large)), all[0].SendBestEffort(to, []byte("\xe7hearsay"))} {
			if err != nil {
				c.Fatal(i, err)
			}
		}
		time.Sleep(time.Second)
		if got := all[1].received(); len(got) != 2 || !slices.Contains(got, large) || !slices.Contains(got, "\xe7hearsay") {
			c.Errorf("%d messages have arrived, or others", len(got))
		}
	})
}

func TestPingDelegateGetsThePayloadOfEachMember(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		c.form(times(3, mode)...)
		c.await(patience, "two pings", func(p *program) bool { return len(p.lines("event: ping")) == 2 })
		if !c.running[0].has("event: ping n3: payload of n3") {
			c.Errorf("n1 has %q", c.running[0].lines("event: ping"))
		}
	})
}

// orderly notes each message, to show whether it came before the state.
type orderly struct{ *program }

func (o orderly) NotifyMsg([]byte) { o.note("event: message\n") }

// serf ignores old events only after it has merged the state of the join.
func TestNoMessageOvertakesTheStateOfAJoin(t *testing.T) {
	inModes(t, func(c *cluster, mode Mode) {
		seed := c.create("n1", 1, Alone)
		c.configure = func(p *program) { p.conf.Delegate = orderly{p} }
		p := c.create("n2", 2, mode)
		c.setLoss(func(_, _ string, packet []byte) bool { return strings.HasPrefix(string(packet), frameMark) })
		var joined sync.WaitGroup
		joined.Go(func() { c.join(p, seed) })
		time.Sleep(10 * time.Millisecond)
		if err := seed.SendBestEffort(p.LocalNode(), []byte("early")); err != nil {
			c.Error(err)
		}
		time.Sleep(10 * time.Millisecond)
		c.setLoss(nil)
		joined.Wait()
		time.Sleep(time.Second)
		if events := p.lines("event: "); slices.Index(events, "event: message\n") < slices.Index(events, "event: state of a join\n") {
			c.Errorf("got %q", events)
		}
	})
}

// nodeState and its selection have the shape of those in Grafana's fork.
type nodeState struct {
	memberlist.Node
	State memberlist.NodeStateType
}

func TestSelectNodesKeepsThePermittedAndPutsThePreferredFirst(t *testing.T) {
	for _, test := range []struct{ permitted, preferred, want string }{
		{"abcd", "", "abcd"}, {"db", "", "bd"}, {"ab", "d", "dab"}, {"abc", "c", "cab"}, {"", "b", "b"}, {"", "", ""},
	} {
		var all []member
		for _, name := range "abcd" {
			all = append(all, member{Node: &memberlist.Node{Name: string(name)}})
		}
		method := func(states []*nodeState) (selected []*nodeState, preferred *nodeState) {
			for _, state := range states {
				if strings.Contains(test.permitted, state.Name) && state.State == memberlist.StateAlive {
					selected = append(selected, state)
				}
				if state.Name == test.preferred {
					preferred = state
				}
			}
			return selected, preferred
		}
		got := ""
		for _, peer := range selectNodes(reflect.ValueOf(method), all) {
			got += peer.Name
		}
		if got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

// serf broadcasts that it leaves, and takes a member for failed that goes before this has arrived.
func TestLeaveDoesNotOvertakeTheLastBroadcast(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.configure = func(p *program) { p.conf.Delegate = orderly{p} }
		all := c.form(times(3, Alone)...)
		all[0].queue.QueueBroadcast(broadcast("leaving"))
		if err := all[0].Leave(time.Minute); err != nil {
			c.Fatal(err)
		}
		c.kill(all[0])
		c.await(time.Second, "the message before the leave", func(p *program) bool {
			events := p.lines("event: ")
			return p.has("event: message") && slices.Index(events, "event: message\n") < slices.Index(events, "event: leave n1\n")
		})
	})
}

func TestJoinThatHalfFailsCountsTheOtherHalfAndStallsNoMessage(t *testing.T) {
	simulate(t, func(c *cluster) {
		all := c.form(Alone, Alone)
		good, bad := c.create("n3", 3, Alone), c.create("n4", 4, Alone)
		c.setLoss(func(from, to string, packet []byte) bool {
			return packet != nil && (from == addressAt(bad.host) || to == addressAt(bad.host))
		})
		var joined sync.WaitGroup
		joined.Go(func() {
			if n, err := all[0].Join([]string{addressAt(bad.host), addressAt(good.host)}); n != 1 || err != nil || all[0].NumMembers() != 3 {
				c.Errorf("got %d, %v, and the members %v", n, err, all[0].shows())
			}
		})
		time.Sleep(100 * time.Millisecond)
		if err := all[1].SendBestEffort(all[0].LocalNode(), []byte("meanwhile")); err != nil {
			c.Error(err)
		}
		if time.Sleep(time.Second); len(all[0].received()) != 1 {
			c.Error("the message waits for the Join")
		}
		joined.Wait()
	})
}
