package demo

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

func TestErrorSaysWhyANodeCannotJoin(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		network, err := memory.NewNetwork(memory.NetworkConfig{Link: memory.Link{Loss: 1}})
		if err != nil {
			t.Fatal(err)
		}
		err = run(t.Context(), func(string) (transport.Opener, error) { return memory.Config{Network: network}, nil }, nil)
		if err == nil || !strings.Contains(err.Error(), "n2 did not join") || !strings.Contains(err.Error(), "firewall") {
			t.Errorf("the error is %v", err)
		}
	})
}
