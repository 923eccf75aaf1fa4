package compat

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// shardsFile has one exchange of each kind between members of package sharded, in version 1 of their protocol.
const shardsFile = "shards.json"

// formatsFile describes version 2, which travels in calls. It is a copy of formatsOfToday, which package sharded compares with its code.
const (
	formatsFile    = "shards.formats"
	formatsOfToday = "../../../placement/sharded/testdata/formats.golden"
)

// firstSharded is the release whose members speak only version 1.
const firstSharded release = "7ee42df"

// The kinds of exchanges.
const (
	firstPush   = "first push"
	dataPush    = "push with data"
	passingPush = "push that passes the shard"
	forwarded   = "request for the holder"
	misdirected = "request for a member that is not the holder"
	unconfirmed = "request whose change reaches no other copy"
	forAll      = "request for all members"
)

// exchange is an HTTP request of one member to another, with its answer.
type exchange struct {
	Method, URI string
	Status      int
	Request     content
	Answer      content
}

type content struct {
	Header http.Header
	Body   []byte
}

// exchanges has an exchange for each kind.
type exchanges map[string]exchange

func (r release) exchanges(t *testing.T) (recorded exchanges) {
	t.Helper()
	readJSON(t, r.path(shardsFile), &recorded)
	return recorded
}

// TestReleasedShardRequests compares the requests that members of today send to a released one with those of each
// release, and gives the released ones to members of today.
func TestReleasedShardRequests(t *testing.T) {
	for _, r := range slices.DeleteFunc(releases(t), func(r release) bool { return r == firstRelease }) {
		t.Run(string(r), func(t *testing.T) {
			released := r.exchanges(t)
			// A push repeats a number of the last answer, and each release was recorded with the answers of firstSharded.
			sent, answered := shardRequests(t, firstSharded.exchanges(t)), shardAnswers(t, released)
			for kind, e := range released {
				if !sent[kind].hasRequest(e) {
					t.Errorf("the %s is\n%+v, and was\n%+v", kind, sent[kind], e)
				}
				if !answered[kind].hasAnswer(e) {
					t.Errorf("the %s is answered with\n%+v, and was with\n%+v", kind, answered[kind], e)
				}
			}
		})
	}
}

func TestReleasedShardFormats(t *testing.T) {
	today := slices.Collect(strings.Lines(string(readFile(t, formatsOfToday))))
	for _, r := range slices.DeleteFunc(releases(t), release.isEarly) {
		for line := range strings.Lines(string(readFile(t, r.path(formatsFile)))) {
			if !slices.Contains(today, line) {
				t.Errorf("members of %s rely on a line that %s has lost: %s", r, formatsOfToday, line)
			}
		}
	}
}

// shardExchanges returns the record for a new release.
func shardExchanges(t *testing.T) exchanges {
	return shardAnswers(t, shardRequests(t, firstSharded.exchanges(t)))
}

func TestRecordOfTodayPassesAsARelease(t *testing.T) {
	record := shardExchanges(t)
	for kind, e := range firstSharded.exchanges(t) {
		if !record[kind].hasRequest(e) || !record[kind].hasAnswer(e) {
			t.Errorf("the %s is\n%+v, and was\n%+v", kind, record[kind], e)
		}
	}
}

// startBehindReleasedHolder returns n1, which holds the only shard, and n2, which takes it once it is ready.
func startBehindReleasedHolder(t *testing.T) (*releasedMember, *shardMember) {
	c := newShardCluster(t)
	old := c.startReleased("n1", placementName, firstSharded.exchanges(t))
	testenv.Eventually(t, "a holder", func() bool { return old.shards.HoldsShard(0) })
	old.shards.SetReady(0)
	m := c.start("n2", nil)
	time.Sleep(testenv.Hung)
	return old, m
}

func TestPushOfAReleasedHolderMakesAMemberReady(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		old, m := startBehindReleasedHolder(t)
		var p hearsayv1.ShardPush
		must(t, p.Unmarshal(old.answers[dataPush].Request.Body))
		for _, p.IsHolder = range []bool{false, true} {
			status := m.push(old.host, p)
			time.Sleep(testenv.Hung)
			if owner := old.shards.Owner(nil); status != http.StatusOK || (owner == "n2") != p.IsHolder {
				t.Errorf("a push with IsHolder %v gets %d, and then %s is the first owner", p.IsHolder, status, owner)
			}
		}
	})
}

// hasRequest reports whether an exchange has the method, path, headers and meaning of a released one.
func (e exchange) hasRequest(released exchange) bool {
	return e.Method == released.Method && e.URI == released.URI && e.Request.hasHeaders(released.Request) && e.requestText() == released.requestText()
}

// hasAnswer reports whether an exchange has the status, headers and meaning of a released one.
func (e exchange) hasAnswer(released exchange) bool {
	return e.Status == released.Status && e.Answer.hasHeaders(released.Answer) && e.answerText() == released.answerText()
}

func (c content) hasHeaders(released content) bool {
	for name, values := range released.Header {
		if name != "Content-Type" && !slices.Equal(c.Header[name], values) { // net/http guesses the type from the body
			return false
		}
	}
	return true
}

// requestText describes the body of a request without its numbers, which differ in each run. It leaves out IsHolder, because
// the recorded sender was no longer the first owner. The released member of shardRequests needs that field to get the shard.
func (e exchange) requestText() string {
	if e.Method != http.MethodPost {
		return string(e.Request.Body)
	}
	var p hearsayv1.ShardPush
	text := fmt.Sprint(p.Unmarshal(e.Request.Body), p.Sender, p.Shard, p.Copy != 0, p.ReceiverCopy, p.IsLast, p.Digest != 0, p.Take != 0)
	for _, entry := range p.Entries {
		text += fmt.Sprintf(" %q=%q %v %v", entry.Key, entry.Data, entry.IsDeleted, entry.Fence != 0 && entry.Time != 0)
	}
	return text
}

// answerText is requestText for the answer.
func (e exchange) answerText() string {
	if e.Method != http.MethodPost {
		return string(e.Answer.Body)
	}
	var reply hearsayv1.ShardReply
	return fmt.Sprint(reply.Unmarshal(e.Answer.Body), reply.Copy != 0, reply.IsEqual, reply.MayDrop)
}

// shardRequests returns the requests that n1, a member of today, sends to a released member that gives recorded answers. That
// member joins, and becomes the first owner of the only shard.
func shardRequests(t *testing.T, released exchanges) (sent exchanges) {
	testenv.Virtual(t, func(t *testing.T) {
		c := newShardCluster(t)
		m := c.start("n1", nil)
		m.request(http.MethodPut, "/keys/kept", "välue")
		m.request(http.MethodPut, "/keys/deleted", "value")
		m.request(http.MethodDelete, "/keys/deleted", "")
		old := c.startReleased("n2", placementName, released)
		time.Sleep(testenv.Hung)
		if !old.shards.HoldsShard(0) {
			t.Fatal("the released member has not got the shard")
		}
		m.request(http.MethodPut, "/keys/new?query=1", "forwarded")
		m.request(http.MethodGet, "/keys", "")
		for kind, status := range map[string]int{misdirected: http.StatusServiceUnavailable, unconfirmed: http.StatusGatewayTimeout} {
			old.answerKeysAs(kind)
			if e := m.try(http.MethodPut, "/keys/new?query=1", "forwarded"); e.Status != status {
				t.Errorf("after the answer to a %s, the client gets %d %s, want %d", kind, e.Status, e.Answer.Body, status)
			}
		}
		sent = old.firstOfEachKind()
	})
	return sent
}

// shardAnswers returns the answers of members of today to the requests of a released member.
func shardAnswers(t *testing.T, released exchanges) exchanges {
	// Later releases answer each replayed push with a new session, so a member that repeats their answers never accepts one.
	ownAnswers := firstSharded.exchanges(t)
	answered := exchanges{}
	testenv.Virtual(t, func(t *testing.T) {
		c := newShardCluster(t)
		old := c.startReleased("n1", placementName, ownAnswers)
		time.Sleep(testenv.Hung)
		m := c.start("n2", nil)
		testenv.Eventually(t, "the released member", func() bool { return m.finding(unprovenMembers) != "" })
		for _, kind := range []string{firstPush, dataPush, passingPush, forwarded, forAll} {
			switch kind {
			case passingPush:
				old.shards.Release(0, "n2")
			case forwarded: // its sender would repeat it until then
				testenv.Eventually(t, "the handover", func() bool {
					// Neither member was ready before. If the released one is so earlier, it is the first owner for a moment.
					isLoading := func(owner placement.Member) bool { return owner.ID == "n2" && !owner.Ready.Has(0) }
					return !slices.ContainsFunc(m.service.Shards().Table().Members(), isLoading) && m.service.Shards().HoldsShard(0)
				})
			}
			answered[kind] = m.serve(t.Context(), old.host, released[kind])
		}
		for key, want := range map[string][]byte{"kept": []byte("välue"), "deleted": nil, "new": []byte("forwarded")} {
			if value, _ := m.Save(key); !bytes.Equal(value, want) {
				t.Errorf("the key %q has the value %q, want %q; the write got %d %s", key, value, want, answered[forwarded].Status, answered[forwarded].Answer.Body)
			}
		}
		c.isCut.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		answered[unconfirmed] = m.serve(ctx, old.host, released[unconfirmed])
	})
	testenv.Virtual(t, func(t *testing.T) {
		c := newShardCluster(t)
		old, m := c.startReleased("n2", placementName, ownAnswers), c.start("n1", nil)
		time.Sleep(testenv.Hung)
		answered[misdirected] = m.serve(t.Context(), old.host, released[misdirected])
	})
	return answered
}
