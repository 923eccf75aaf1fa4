package admin

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/memnet"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// subscribed returns the messages of the topic t after the first notice.
func subscribed(t *testing.T, client *Client) (next func() (TopicMessage, error, bool), stop func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*testenv.Hung)
	t.Cleanup(cancel)
	next, stop = iter.Pull2(client.Subscribe(ctx, "t"))
	t.Cleanup(stop)
	if m, err, _ := next(); !m.Missed {
		t.Fatalf("the stream begins with %v, %v", m, err)
	}
	return next, stop
}

func requireNoticeAndEnd(t *testing.T, next func() (TopicMessage, error, bool)) {
	t.Helper()
	last, _, _ := next()
	if _, err, _ := next(); !last.Missed || !errors.Is(err, ErrDisconnected) {
		t.Errorf("the last line is a notice: %v; the error is %v", last.Missed, err)
	}
}

func TestPayloadsArriveUnchanged(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		publisher := clientOf(t, nodes[0])
		next, _ := subscribed(t, clientOf(t, nodes[1]))
		time.Sleep(3 * time.Minute) // longer than any timeout of the server
		for _, payload := range []string{"", "a\n\"<é>\x00", "\xff\xfe", strings.Repeat("\x01", topic.MaxBytes)} {
			must(t, publisher.Publish(t.Context(), "t", []byte(payload), time.Minute))
			if m, err, _ := next(); m.Sender != "a" || string(m.Payload) != payload {
				t.Errorf("%.20q arrives as %.20q from %q: %v", payload, m.Payload, m.Sender, err)
			}
		}
		must(t, nodes[1].Close())
		requireNoticeAndEnd(t, next)
		if err := publisher.Publish(t.Context(), "t", nil, time.Second); !isCode(err, CodeUnconfirmed) {
			t.Errorf("with a crashed subscriber: %v", err)
		}
	})
}

func TestSlowSubscriberGetsANotice(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		node := start(t, hearsay.Config{NodeID: "a"})
		next, _ := subscribed(t, piped(t, Handler(node, Config{})))
		publisher, err := topic.Bytes("t").Publisher(node)
		must(t, err)
		publish := func(number int) {
			must(t, publisher.Publish(new(fmt.Appendf(nil, "%-*d", topic.MaxBytes, number))))
			synctest.Wait()
		}
		const count = 135 // a little more than the queue holds
		for i := range count {
			publish(i)
		}
		gaps := 0
		for want, isWarned := 0, false; want < count; {
			m, err, _ := next()
			must(t, err)
			if !m.Missed {
				var got int
				if _, err := fmt.Sscan(string(m.Payload), &got); err != nil || got < want || got > want && !isWarned {
					t.Fatalf("got message %d without a notice, want %d: %v", got, want, err)
				}
				gaps, want = gaps+got-want, got+1
			}
			isWarned = m.Missed
		}
		if gaps == 0 {
			t.Error("the queue has no limit")
		}

		publish(count)
		time.Sleep(2 * DefaultRequestTimeout)
		requireNoticeAndEnd(t, next)
	})
}

func TestSubscriptionEndsWithItsClient(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		client := served(t, Handler(start(t, hearsay.Config{NodeID: "a"}), Config{MaxStreams: 1}))
		_, stop := subscribed(t, client)
		for _, err := range client.Subscribe(t.Context(), "t") {
			if !isCode(err, CodeBusy) {
				t.Fatalf("a second stream: %v", err)
			}
		}
		stop()
		time.Sleep(2 * time.Second)
		if metrics, err := client.Metrics(t.Context()); !strings.Contains(string(metrics), `name="subscriptions"} 0`) {
			t.Errorf("the node still subscribes: %v", err)
		}
		subscribed(t, client)
	})
}

func TestInvalidMessagesAreRefused(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		handler := Handler(start(t, hearsay.Config{NodeID: "a"}), Config{})
		tooLarge := `{"topic": "t", "text": "` + strings.Repeat("x", topic.MaxBytes+1) + `"}`
		for body, want := range map[string]Code{
			`{"text": "x"}`:                            CodeBadRequest,
			`{"topic": "\n"}`:                          CodeRefused,
			`{"topic": "t", "text": "", "json": 1}`:    CodeBadRequest,
			`{"topic": "t", "text": "", "base64": ""}`: CodeBadRequest,
			`{"topic": "t", "wait": "-1s"}`:            CodeBadRequest,
			tooLarge:                                   CodeTooLarge,
		} {
			if got := codeOf(t, request(t, handler, http.MethodPost, "/v1/publish", "application/json", body)); got != want {
				t.Errorf("%.50s: got %q, want %q", body, got, want)
			}
		}
	})
}

func TestPublishFailsWhileItsAnnouncementIsUnconfirmed(t *testing.T) {
	for _, cutOffFor := range []time.Duration{0, 5 * time.Second, time.Minute} {
		testenv.Virtual(t, func(t *testing.T) {
			others, firewall := cluster(t, "a", "b"), new(memnet.Firewall)
			node := start(t, hearsay.Config{
				NodeID: "c", Seeds: []string{others[0].LocalAddr().String()},
				Transport: udp.Config{Conn: firewall.Guard(testnode.Socket(t)), Insecure: true},
			})
			time.Sleep(10 * time.Second)
			publish := func(client *Client, timeout, longest time.Duration, isUnconfirmed bool) {
				t.Helper()
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				began := time.Now()
				err := client.Publish(ctx, "t", nil, 0)
				if !isUnconfirmed {
					must(t, err)
				}
				if took := time.Since(began); isCode(err, CodeUnconfirmed) != isUnconfirmed || took > longest {
					t.Errorf("cut off for %v: the publish takes %v, and gives: %v", cutOffFor, took, err)
				}
			}
			publish(clientOf(t, others[0]), time.Minute, time.Second, false)

			client := clientOf(t, node)
			firewall.Shut()
			time.Sleep(cutOffFor)
			publish(client, 100*time.Millisecond, 50*time.Millisecond, true)
			publish(client, time.Minute, DefaultRequestTimeout, true)
			if err := client.Publish(t.Context(), "t", nil, time.Second); !isCode(err, CodeUnconfirmed) {
				t.Errorf("cut off for %v: the publish with a wait gives: %v", cutOffFor, err)
			}
			time.Sleep(30 * time.Second)
			publish(client, time.Minute, 0, true)
			firewall.Open()
			time.Sleep(3 * time.Minute)
			publish(client, time.Minute, 0, false)
		})
	}
}
