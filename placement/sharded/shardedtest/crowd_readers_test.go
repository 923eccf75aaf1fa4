package shardedtest_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/sim/draw"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/shardedtest"
	"github.com/hearsay-gossip/hearsay/sim"
)

// sendRange lists some keys. For each key that it covers, the history gets a read that lasts as long as the loop.
func (c *crowd) sendRange(m *crowdMember, mustSucceed bool) {
	anyKey := fmt.Sprint("k", m.Rand().IntN(crowdKeys))
	selected := sharded.Keys{Prefix: draw.One(m.Rand(), "", "k1", "k2"), After: draw.One(m.Rand(), "", anyKey), Limit: m.Rand().IntN(6)}
	var wanted []string
	for i := range crowdKeys {
		if key := fmt.Sprint("k", i); strings.HasPrefix(key, selected.Prefix) && key > selected.After {
			wanted = append(wanted, key)
		}
	}
	values, last, done := map[string]string{}, "", make(chan struct{})
	isCutShort := false
	for _, key := range wanted {
		m.Go(func() {
			_ = c.history.Do(m.ID(), shardedtest.Read, key, func(shardedtest.Operation) (string, error) {
				if m.WaitSignal(context.Background(), done) != nil || isCutShort && key > last {
					return "", hearsay.ErrNotCalled
				}
				return values[key], nil
			})
		})
	}
	m.open++
	m.Go(func() {
		for item, err := range m.texts.Range(context.Background(), selected) {
			if selected.Prefix == "" && !isCutShort && err == nil && strings.HasPrefix(item.Key, chainPrefix) {
				break
			}
			switch isCutShort = err != nil || len(values)+1 == selected.Limit; {
			case err != nil && mustSucceed:
				c.t.Errorf("%v: the range %+v at %v has failed: %v", c.Now(), selected, m, err)
			case err != nil:
			case item.Key <= last || !slices.Contains(wanted, item.Key) || selected.Limit > 0 && len(values) == selected.Limit:
				c.t.Errorf("%v: the range %+v at %v has %q after %q", c.Now(), selected, m, item.Key, last)
			default:
				values[item.Key], last = item.Value.Value, item.Key
			}
		}
		m.open--
		close(done)
	})
}

// follow runs the change feed of a member. Its loop sometimes stalls until the tombstones that it needs are gone.
func (c *crowd) follow(m *crowdMember) {
	m.followed = map[string]string{}
	for change, err := range m.texts.Changes(context.Background(), "k") {
		if err != nil || change.Complete {
			continue
		}
		number, _ := strconv.Atoi(change.Key[1:])
		if before := m.followed[change.Key]; number%3 == 0 && !strings.HasPrefix(change.Value.GetValue(), before) {
			c.t.Errorf("%v: the feed of %v has %q for %s, which only grows, after %q", c.Now(), m, change.Value.GetValue(), change.Key, before)
		}
		if m.followed[change.Key] = change.Value.GetValue(); change.Removed {
			delete(m.followed, change.Key)
		}
		if draw.OneIn(m.Rand(), 1000) {
			_ = m.WaitSignal(m.Context(draw.Below(m.Rand(), longestStall)), nil)
		}
	}
}

const longestStall = 100 * time.Second

// checkFeeds waits until each feed has what a member lists.
func (c *crowd) checkFeeds(m *crowdMember) {
	want, isListed := map[string]string{}, false
	m.Go(func() {
		for item, err := range m.texts.Range(context.Background(), sharded.Keys{Prefix: "k"}) {
			if want[item.Key] = item.Value.GetValue(); err != nil {
				c.t.Error(err)
			}
		}
		isListed = true
	})
	differs := func(n *sim.Node) bool { return !maps.Equal(c.members[n].followed, want) }
	if c.Until(func() bool { return isListed && !slices.ContainsFunc(c.Nodes(), differs) }, 3*longestStall) != nil {
		n := c.Nodes()[max(slices.IndexFunc(c.Nodes(), differs), 0)]
		c.t.Fatalf("%v: the feed of %v has %q, and the map %q", c.Now(), n, c.members[n].followed, want)
	}
}
