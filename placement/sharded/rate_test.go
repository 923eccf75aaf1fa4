package sharded

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/sim"
)

// One round trip to the copy for each change would allow 333 changes a second. Changes that wait together are confirmed together.
// The target is 3,330 changes a second.
func TestBusyKeyTakesThousandsOfChangesASecond(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const clients, minRate, part = 100, 3330, 4 // of a second
	for _, role := range []struct {
		name  string
		index int
	}{{"the holder", 0}, {"a member without a copy", 2}} {
		t.Run(role.name, func(t *testing.T) {
			c := simulate(t, setup{seed: testenv.Seed(1), nodes: 3, copies: 2, link: sim.Link{Latency: time.Millisecond, Spread: time.Millisecond}})
			to, end, running, changes := c.roles("busy")[role.index], c.Now()+time.Second/part, clients, 0
			for client := range clients {
				c.client.Go(func() {
					defer func() { running-- }()
					for i := 0; c.Now() < end; i++ {
						if status, body, err := c.send(http.MethodPut, to.ID(), "busy", fmt.Sprint(client, "-", i)); status != http.StatusOK {
							t.Errorf("%d %s, %v", status, body, err)
							return
						}
						if c.Now() <= end {
							changes++
						}
					}
				})
			}
			c.until(func() bool { return running == 0 })
			if t.Logf("%d changes a second", part*changes); part*changes < minRate {
				t.Errorf("want at least %d", minRate)
			}
			c.checkCopies()
		})
	}
}
