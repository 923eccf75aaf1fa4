package quorum

import (
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/protocol/calls"
)

func TestAllMethodsAreUrgent(t *testing.T) {
	names := []string{renewMethod.Name(), raftMethod.Name(), inquireMethod.Name(), accessMethod.Name(), wakeMethod.Name()}
	if !slices.Equal(names, calls.QuorumMethods()) {
		t.Errorf("the methods are %v, and the urgent ones %v", names, calls.QuorumMethods())
	}
}
