package handlers

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/messages"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestHandlerFinishesWithoutItsCaller(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		method, event, answer string
		finishes              bool
	}{
		{"patient", "nothing", "done", true},
		{"patient", "cancel", "canceled", true},
		{"patient", "crash", "", true},
		{"patient", "deadline", "the time that the caller has given", false},
		{"detached", "deadline", "has not finished", true},
		{"detached", "leave", "the agent is stopping", true},
	} {
		testenv.Virtual(t, func(t *testing.T) {
			finished := make(chan bool, 1)
			agent, caller := withService(t, "m", messages.Schema{}, func(w http.ResponseWriter, r *http.Request) {
				select {
				case <-r.Context().Done():
				case <-time.After(10 * time.Minute):
					_, _ = w.Write([]byte("done"))
				}
				finished <- r.Context().Err() == nil
			})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			switch c.event {
			case "cancel":
				time.AfterFunc(time.Second, cancel)
			case "crash":
				time.AfterFunc(time.Second, func() { _ = caller.Close() })
			case "deadline":
				ctx, cancel = context.WithTimeout(ctx, time.Second)
				defer cancel()
			case "leave":
				time.AfterFunc(time.Second, func() { requirePart(t, stopping.Stop(agent, 5*time.Second), "<nil>") })
			}
			requirePart(t, outcome(ctx, caller, c.method, ""), c.answer)
			if got := <-finished; got != c.finishes {
				t.Errorf("%s after %s: finished is %v", c.method, c.event, got)
			}
		})
	}
}

func TestResponseIsWholeOrFails(t *testing.T) {
	for _, unit := range []string{"a", "\x00"} {
		output := strings.Repeat(unit, hearsay.MaxCallBytes)
		result := program.Result{Output: []byte(output), OutputEnd: []byte(output[:4096]), OutputSize: hearsay.MaxCallBytes}
		response, err := new(handler).responseOf(result)
		if err != nil || string(response) != output {
			t.Errorf("the longest response has %d bytes: %v", len(response), err)
		}
		result.OutputSize++
		_, err = new(handler).responseOf(result)
		requirePart(t, err, "has run to its end, but its response has 262145 bytes")
	}
}
