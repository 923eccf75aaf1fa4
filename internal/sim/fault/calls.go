package fault

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/node/methods"
	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
	"github.com/hearsay-gossip/hearsay/internal/sim"
	"github.com/hearsay-gossip/hearsay/membership"
)

// Echo is the handler that CallAll needs as sim.Options.Handler. It returns the request, unless that is for a
// notification.
func Echo(_ context.Context, request []byte) ([]byte, error) {
	if len(request) > 0 && request[0] == notification {
		return nil, nil
	}
	return request, nil
}

// notification is the first byte of a request that gets an empty response.
const notification = 0

// Call describes a call of all members.
type Call struct {
	// Bytes is the size of the request, at least 1. With HasResponse, the response has the same size.
	Bytes       int
	HasResponse bool
	// Timeout is 0 for a call without a deadline. CancelAfter is 0 for one that its caller does not cancel.
	Timeout, CancelAfter time.Duration
}

// CallAll makes each of some nodes call the members of its view. The monitor counts the results.
func CallAll(nodes string, call Call) sim.Fault {
	return try(fmt.Sprintf("call all with %d bytes at %s", call.Bytes, nodes), nodes, call.start)
}

// RandomCall makes one random node call all members. Most calls are small, have a deadline, are not canceled,
// and are handled at once.
func RandomCall(nodes string, rng *rand.Rand) sim.Fault {
	return withNodes("call all at one of "+nodes, nodes, func(c *sim.Cluster, selected []*sim.Node) error {
		call := Call{Bytes: 1 + rng.IntN(400), HasResponse: rng.IntN(2) == 0}
		switch size := rng.IntN(256); {
		case size == 0:
			call.Bytes = calls.MaxBytes - call.Bytes
		case size < 4:
			call.Bytes *= 200
		case size < 20:
			call.Bytes *= 12
		}
		if rng.IntN(8) == 0 {
			call.CancelAfter = []time.Duration{time.Microsecond, 2 * time.Millisecond, 50 * time.Millisecond, time.Second}[rng.IntN(4)]
		}
		call.Timeout = []time.Duration{0, 30 * time.Millisecond, time.Second, time.Minute}[rng.IntN(4)]
		n := selected[rng.IntN(len(selected))]
		n.HandlerTime = []time.Duration{0, 0, 0, 15 * time.Millisecond, 2 * time.Second}[rng.IntN(5)]
		return call.start(c, n)
	})
}

func (call Call) start(c *sim.Cluster, n *sim.Node) error {
	if !n.Joined() || n.Observer() || n.PausedUntil() > c.Now() {
		return nil
	}
	request := make([]byte, call.Bytes)
	for i := range request {
		request[i] = byte(i/7+int(c.Now()/time.Millisecond)) | 1
	}
	want := request
	if !call.HasResponse {
		request[0], want = notification, nil
	}
	timeout := call.Timeout
	if timeout == 0 {
		timeout = sim.NoTimeout
	}
	var started *membership.Call
	began := c.Now()
	started, cancel, err := n.Call(sim.Method, request, timeout, methods.Everybody(n.View()), func() {
		c.Monitor().Calls.Add(started, c.Now()-began)
		if slices.ContainsFunc(started.Results, func(r calls.Result) bool { return r.Outcome == calls.Done && !bytes.Equal(r.Payload, want) }) {
			c.Fail("calls", n, fmt.Errorf("call %d has another response than its handler has returned", started.Number))
		}
	})
	if err != nil && n.IsLeaving() {
		return nil
	}
	for _, after := range []time.Duration{call.Timeout, call.CancelAfter} {
		if err == nil && after > 0 {
			c.AfterFunc(after, func() error { cancel(); return nil })
		}
	}
	return err
}
