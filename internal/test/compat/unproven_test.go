package compat

import (
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

// The tests of this file are about the requests without a proof that members of today accept for released ones.

// startHolder starts n2, which holds the only shard whoever joins.
func startHolder(t *testing.T, change func(*sharded.Config)) (*shardCluster, *shardMember) {
	c := newShardCluster(t)
	m := c.start("n2", change)
	m.request(http.MethodPut, "/keys/first", "value")
	return c, m
}

// joinReleased adds the released member n1.
func (c *shardCluster) joinReleased(name string) *releasedMember {
	old := c.startReleased("n1", name, firstSharded.exchanges(c.t))
	time.Sleep(testenv.Hung)
	return old
}

// push gives the member a push from a host, and returns the status.
func (m *shardMember) push(from string, p hearsayv1.ShardPush) int {
	return m.exchangePush(from, p).Status
}

func (m *shardMember) exchangePush(from string, p hearsayv1.ShardPush) exchange {
	return m.serve(m.cluster.t.Context(), from, exchange{Method: http.MethodPost, URI: sharded.Path + placementName, Request: content{Body: p.AppendTo(nil)}})
}

// pushOf returns a push of a member that sets the key "pushed" now.
func pushOf(sender string) hearsayv1.ShardPush {
	entry := hearsayv1.ShardEntry{Key: "pushed", Data: []byte("value"), Fence: uint64(time.Now().UnixMilli()), Time: uint64(time.Now().UnixMicro())}
	return hearsayv1.ShardPush{Sender: sender, Copy: 1, Entries: []hearsayv1.ShardEntry{entry}}
}

// checkUnproven gives the member each kind of request of n1 from a host. They must all work, or all fail and change nothing.
func (m *shardMember) checkUnproven(when, from string, isAccepted bool) {
	t := m.cluster.t
	t.Helper()
	time.Sleep(time.Second) // for a later version
	m.values.Delete("pushed")
	m.values.Delete("new")
	recorded := firstSharded.exchanges(t)
	got := []int{m.push(from, pushOf("n1")), m.serve(t.Context(), from, recorded[forwarded]).Status, m.serve(t.Context(), from, recorded[forAll]).Status}
	want := []int{http.StatusForbidden, http.StatusMisdirectedRequest, http.StatusMisdirectedRequest}
	if isAccepted {
		want = []int{http.StatusOK, http.StatusOK, http.StatusOK}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: a push, a PUT and a request for all from %s get %v, want %v", when, from, got, want)
	}
	for _, key := range []string{"pushed", "new"} {
		if value, _ := m.Save(key); (value != nil) != isAccepted {
			t.Errorf("%s: after the requests from %s, the key %q is %q", when, from, key, value)
		}
	}
}

func (m *shardMember) checkFinding(when string, words ...string) {
	m.cluster.t.Helper()
	text := m.finding(unprovenMembers)
	if len(words) == 0 && text != "" || slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) }) {
		m.cluster.t.Errorf("%s: the finding is %q, want one with %q", when, text, words)
	}
}

func TestUnprovenRequestsNeedALiveReleasedMember(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *releasedMember){
		"leaves":               func(t *testing.T, old *releasedMember) { must(t, old.node.Leave(testenv.Context(t))) },
		"crashes":              func(t *testing.T, old *releasedMember) { must(t, old.node.Close()) },
		"closes its placement": func(_ *testing.T, old *releasedMember) { old.shards.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) {
				c, m := startHolder(t, func(config *sharded.Config) { config.Placement.HoldWithoutMajority = true })
				m.checkUnproven("before it joins", hosts["n1"], false)
				m.checkFinding("before it joins")
				old := c.joinReleased(placementName)
				m.checkUnproven("while it is live", old.host, true)
				m.checkFinding("while it is live", "n1", "Config.RequireProof")
				end(t, old)
				time.Sleep(testenv.Hung)
				m.checkUnproven("afterwards", old.host, false)
				m.checkFinding("afterwards")
				m.request(http.MethodPut, "/keys/last", "value")
			})
		})
	}
}

func TestReleasedMemberOfAnotherPlacementAllowsNothing(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, m := startHolder(t, nil)
		m.checkUnproven("with another placement", c.joinReleased("other").host, false)
		m.checkFinding("with another placement")
	})
}

func TestUnprovenRequestsComeOnlyFromPublishedHosts(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, m := startHolder(t, nil)
		c.start("n3", nil)
		old := c.joinReleased(placementName)
		m.checkUnproven("the host of its server", old.host, true)
		m.checkUnproven("that host in IPv6", "[::ffff:"+old.host+"]", true)
		m.checkUnproven("the host of its gossip", "127.0.0.1", true)
		m.checkUnproven("the host of a member of today", hosts["n3"], false)
		m.checkUnproven("the host of a client", clientHost, false)
		m.checkUnproven("no address", "@", false)
		for _, sender := range []string{"n2", "n3", "unknown"} {
			if status := m.push(old.host, pushOf(sender)); status != http.StatusForbidden {
				t.Errorf("a push in the name of %s gets %d", sender, status)
			}
		}
	})
}

func TestClockBoundsTheTokensOfUnprovenPushes(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, m := startHolder(t, nil)
		old := c.joinReleased(placementName)
		tomorrow, fence := time.Now().Add(24*time.Hour), m.service.Shards().Fence(0)
		for name, change := range map[string]func(*hearsayv1.ShardPush){
			"a token of tomorrow":             func(p *hearsayv1.ShardPush) { p.Entries[0].Fence = uint64(tomorrow.UnixMilli()) },
			"a time of tomorrow":              func(p *hearsayv1.ShardPush) { p.Entries[0].Time = uint64(tomorrow.UnixMicro()) },
			"a handover with such a token":    func(p *hearsayv1.ShardPush) { p.Take, p.IsLast = uint64(tomorrow.UnixMilli()), true },
			"the greatest token":              func(p *hearsayv1.ShardPush) { p.Entries[0].Fence = math.MaxUint64 },
			"the greatest time":               func(p *hearsayv1.ShardPush) { p.Entries[0].Time = math.MaxUint64 },
			"a handover with the largest one": func(p *hearsayv1.ShardPush) { p.Take, p.IsLast = math.MaxUint64, true },
		} {
			p := pushOf("n1")
			change(&p)
			status := m.push(old.host, p)
			if value, _ := m.Save("pushed"); status != http.StatusConflict || value != nil || m.service.Shards().Fence(0) != fence {
				t.Errorf("%s gets %d, the key is %q, and the token %d has become %d", name, status, value, fence, m.service.Shards().Fence(0))
			}
		}
		p, soon := pushOf("n1"), time.Now().Add(time.Minute)
		p.Entries[0].Fence, p.Entries[0].Time = uint64(soon.UnixMilli()), uint64(soon.UnixMicro())
		if status := m.push(old.host, p); status != http.StatusOK {
			t.Errorf("a member whose clock is a minute ahead gets %d", status)
		}
	})
}

func TestRequireProofRefusesReleasedMembers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, m := startHolder(t, func(config *sharded.Config) { config.RequireProof = true })
		old := c.joinReleased(placementName)
		m.checkUnproven("with RequireProof", old.host, false)
		m.checkFinding("with RequireProof", "n1", "Config.RequireProof refuses them")
		if e := m.try(http.MethodGet, "/keys", ""); e.Status != http.StatusServiceUnavailable || !strings.Contains(string(e.Answer.Body), "RequireProof") {
			t.Errorf("a request that needs the released member gets %d %s", e.Status, e.Answer.Body)
		}
		if sent := old.firstOfEachKind(); len(sent) > 0 {
			t.Errorf("the released member has got %+v", sent)
		}
	})
}

func TestKeyThatIsNotUTF8FailsAloneWithAReleasedMember(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		c, m := startHolder(t, nil)
		m.request(http.MethodPut, "/keys/early%FE", "value")
		old := c.joinReleased(placementName)
		e := m.try(http.MethodPut, "/keys/late%FF", "value")
		if text := string(e.Answer.Body); e.Status != http.StatusGatewayTimeout || !strings.Contains(text, `"late\xff"`) || !strings.Contains(text, "upgrade n1") {
			t.Errorf("the key gets %d %s", e.Status, text)
		}
		m.request(http.MethodPut, "/keys/second", "value")
		m.request(http.MethodGet, "/keys/first", "")
		if keys := old.pushedKeys(); !slices.Equal(keys, []string{"first", "second"}) {
			t.Errorf("the released member has got the keys %q", keys)
		}
		time.Sleep(time.Second)
		if text := m.finding("shard_key_failed"); !strings.Contains(text, "not UTF-8") {
			t.Errorf("the finding is %q", text)
		}
		// The remedy of the finding.
		m.request(http.MethodDelete, "/keys/early%FE", "")
		m.request(http.MethodDelete, "/keys/late%FF", "")
	})
}
