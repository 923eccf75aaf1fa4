package hearsayprom_test

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/compat"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// TestReleasedAPI fails if a program that uses an exported name may no longer compile.
func TestReleasedAPI(t *testing.T) {
	testenv.Long(t)
	today, err := compat.API("./...")
	if err != nil {
		t.Fatal(err)
	}
	compat.Check(t, today)
}
