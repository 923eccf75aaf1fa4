package quorum

import (
	"slices"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/protocol/unlinked"
)

func TestAllMethodsAreUrgent(t *testing.T) {
	names := []string{renewMethod.Name(), raftMethod.Name(), inquireMethod.Name(), accessMethod.Name(), wakeMethod.Name()}
	if !slices.Equal(names, unlinked.QuorumMethods()) {
		t.Errorf("the methods are %v, and the urgent ones %v", names, unlinked.QuorumMethods())
	}
}
