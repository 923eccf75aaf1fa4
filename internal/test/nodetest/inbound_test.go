package nodetest_test

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
)

func TestMemberThatOnlyDialsOutIsAFinding(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		open := openTCP(t)
		nodes := startAll(t, func(id string) transport.Opener {
			config := open(id).(tcp.Config)
			if id == "a" { // the firewall of b drops its dials
				config.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
			}
			return config
		}, "a", "b")
		time.Sleep(30 * time.Second)
		found, err := nodes[0].Findings()
		if err != nil || len(found) != 1 || found[0].Kind != "unreachable" || !slices.Equal(found[0].Nodes, []string{"b"}) {
			t.Errorf("the findings are %v, %v", found, err)
		}
	})
}
