package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

type chat struct {
	*apptest.Cluster
	t *testing.T
}

func simulateChat(t *testing.T, members int) *chat {
	c := &chat{t: t}
	c.Cluster = apptest.Simulate(t, sim.Options{Nodes: members, Seed: testenv.Seed(1)}, start)
	return c
}

func (c *chat) pass(d time.Duration) {
	c.t.Helper()
	if err := c.Run(d); err != nil {
		c.t.Fatal(err)
	}
}

func (c *chat) post(member, room, user, text string, status int) {
	c.t.Helper()
	target := "/rooms/" + room + "/lines?" + url.Values{"user": {user}, "text": {text}}.Encode()
	if response := c.Do(member, httptest.NewRequest("POST", target, nil)); response.Code != status {
		c.t.Fatalf("%s answers %d %s, want %d", member, response.Code, response.Body, status)
	}
}

func (c *chat) say(member, text string) {
	c.t.Helper()
	c.post(member, "lobby", "ada", text, http.StatusOK)
}

func (c *chat) wantUsers(member, want string) {
	c.t.Helper()
	if got := c.Do(member, httptest.NewRequest("GET", "/rooms/lobby/users", nil)).Body.String(); got != want+"\n" {
		c.t.Errorf("%s lists %s, want %s", member, got, want)
	}
}

// browser reads the events of the lobby.
type browser struct {
	chat  *chat
	user  string
	body  io.Closer
	lines *bufio.Scanner
	// lastID is the ID of the last event, or empty.
	lastID string
}

func (c *chat) open(member, user string) *browser {
	c.t.Helper()
	b := &browser{chat: c, user: user}
	b.connect(member)
	return b
}

func (b *browser) connect(member string) {
	b.chat.t.Helper()
	request := httptest.NewRequest("GET", "/rooms/lobby/events?user="+b.user, nil)
	request.Header.Set("Last-Event-ID", b.lastID)
	response := b.chat.Stream(member, request)
	if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != "text/event-stream" {
		b.chat.t.Fatalf("%s answers %s with %v", member, response.Status, response.Header)
	}
	b.body, b.lines = response.Body, bufio.NewScanner(response.Body)
}

const endOfStream = "the end of the stream"

// next returns the data of the next event, or endOfStream, and fails if that takes longer than the limit.
func (b *browser) next(limit time.Duration) string {
	b.chat.t.Helper()
	for deadline := b.chat.Now() + limit; ; {
		hasLine := b.lines.Scan()
		if b.chat.Now() > deadline {
			b.chat.t.Fatalf("%s has had no event for %v", b.user, limit)
		}
		if !hasLine {
			return endOfStream
		}
		switch field, value, _ := strings.Cut(b.lines.Text(), ": "); field {
		case "id":
			b.lastID = value
		case "data":
			return value
		}
	}
}

func (b *browser) want(limit time.Duration, texts ...string) {
	b.chat.t.Helper()
	for _, text := range texts {
		if got := b.next(limit); got != fmt.Sprintf(`{"text":%q,"user":"ada"}`, text) {
			b.chat.t.Fatalf("%s gets %s, want %q", b.user, got, text)
		}
	}
}

func (b *browser) wantEnd(limit time.Duration) {
	b.chat.t.Helper()
	if got := b.next(limit); got != endOfStream {
		b.chat.t.Fatalf("%s gets %s, want %s", b.user, got, endOfStream)
	}
}

// promptly is far less than idleTime.
const promptly = 5 * time.Second

func TestSimulatedLinesArriveOnceAndInOrder(t *testing.T) {
	c := simulateChat(t, 3)
	c.say("n0", "before")
	bob := c.open("n2", "bob")
	c.say("n0", "größe")
	c.post("n1", "kitchen", "ada", "elsewhere", http.StatusOK)
	c.say("n1", "two\nlines")
	c.say("n2", "local")
	bob.want(promptly, "before", "größe", "two\nlines", "local")
}

func TestSimulatedLineOutlivesTheMemberThatTookIt(t *testing.T) {
	testenv.Slow(t)
	c := simulateChat(t, 3)
	c.say("n0", "first")
	bob := c.open("n2", "bob")
	bob.want(promptly, "first")
	c.say("n0", "before a crash")
	c.Node("n0").Restart()
	bob.want(idleTime/2, "before a crash")
}

func TestSimulatedStopEndsStreamsAtOnce(t *testing.T) {
	testenv.Slow(t)
	c := simulateChat(t, 3)
	c.say("n0", "first")
	bob := c.open("n2", "bob")
	bob.want(promptly, "first")
	c.Node("n2").Leave()
	bob.wantEnd(time.Second)
	bob.connect("n2") // the load balancer has not noticed yet
	bob.wantEnd(time.Second)
	c.say("n0", "meanwhile")
	bob.connect("n1")
	bob.want(promptly, "meanwhile")
}

func TestSimulatedChatOutlastsAPartitionAndAPowerCut(t *testing.T) {
	testenv.Slow(t)
	c := simulateChat(t, 3)
	c.say("n0", "first")
	bob := c.open("n2", "bob")
	bob.want(promptly, "first")

	c.Split(c.Nodes()[2:])
	c.pass(30 * time.Second)
	c.say("n0", "during the partition")
	c.post("n2", "lobby", "bob", "lost", http.StatusServiceUnavailable)
	bob.wantEnd(time.Minute)
	c.wantUsers("n0", `[]`)
	bob.connect("n1")
	bob.want(promptly, "during the partition")
	c.Heal()

	for _, n := range c.Nodes() {
		n.CrashFor(time.Minute)
	}
	bob.wantEnd(time.Second)
	c.pass(90 * time.Second)
	c.say("n1", "after the power cut")
	bob.connect("n2")
	bob.want(promptly, "after the power cut")
}

func TestSimulatedRolloutLosesNoLine(t *testing.T) {
	testenv.Slow(t)
	c := simulateChat(t, 3)
	var texts []string
	var nextPost time.Duration
	c.Rollout(start, func(id string) {
		if c.Now() >= nextPost {
			nextPost = c.Now() + 2*time.Minute/postsPerMinute
			texts = append(texts, strconv.Itoa(len(texts)))
			c.say(id, texts[len(texts)-1])
		}
	})
	c.open("n0", "bob").want(promptly, texts...)
}

func TestSimulatedPresenceFollowsStreamsAndCrashes(t *testing.T) {
	testenv.Slow(t)
	c := simulateChat(t, 3)
	c.say("n0", "first")
	phone := c.open("n1", "bob")
	laptop := c.open("n1", "bob")
	c.open("n2", "eve")
	phone.body.Close()
	c.pass(promptly)
	c.wantUsers("n0", `["bob","eve"]`)
	laptop.body.Close()
	c.pass(promptly)
	c.wantUsers("n0", `["eve"]`)
	c.Node("n2").Crash()
	c.pass(30 * time.Second)
	c.wantUsers("n0", `[]`)
}

func TestSimulatedRateLimitCoversAllMembers(t *testing.T) {
	testenv.Slow(t)
	c := simulateChat(t, 3)
	for i := range postsPerMinute {
		c.say(c.Nodes()[i%3].ID(), "hello")
	}
	c.post("n0", "kitchen", "ada", "one more", http.StatusTooManyRequests)
	c.post("n0", "lobby", "bob", "hello", http.StatusOK)
	c.pass(time.Minute + promptly)
	c.say("n0", "later")
}

func TestSimulatedRoomKeepsItsLatestLines(t *testing.T) {
	c := simulateChat(t, 1)
	for i := range keptLines + 2 {
		c.post("n0", "lobby", fmt.Sprint("user", i), "hello", http.StatusOK)
	}
	bob := c.open("n0", "bob")
	if bob.next(promptly); bob.lastID != "3" {
		t.Errorf("the first line has the number %s", bob.lastID)
	}
}

func TestSimulatedInvalidPostsAreRefused(t *testing.T) {
	c := simulateChat(t, 1)
	c.post("n0", "lobby", "", "hello", http.StatusBadRequest)
	c.post("n0", "%FF", "ada", "hello", http.StatusBadRequest)
	c.post("n0", "lobby", "ada", strings.Repeat("x", maxTextBytes+1), http.StatusBadRequest)
}
