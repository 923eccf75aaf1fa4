package system

import (
	"errors"
	"testing"

	"github.com/hearsay-gossip/hearsay"
)

func TestCauseDropsOnlyThePrefix(t *testing.T) {
	if err := Cause(hearsay.ErrClosed); !errors.Is(err, hearsay.ErrClosed) || "hearsay: "+err.Error() != hearsay.ErrClosed.Error() {
		t.Errorf("got %q from %q", err, hearsay.ErrClosed)
	}
}
