package demo

import (
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestErrorSaysWhyANodeCannotJoin(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		err := run(t.Context(), []byte("{transport: memory, memory: {loss: 1}}"), nil)
		if err == nil || !strings.Contains(err.Error(), "n2 did not join") || !strings.Contains(err.Error(), "firewall") {
			t.Errorf("the error is %v", err)
		}
	})
}
