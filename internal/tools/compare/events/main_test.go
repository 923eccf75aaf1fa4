package main

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestChangedLabelStartsTheHandlersOfBothProducts(t *testing.T) {
	testenv.Long(t)
	t.Chdir("..")
	for _, c := range []*cluster{{product: hearsay}, {product: serf}} {
		t.Cleanup(c.close)
		if err := c.start(t.Context(), t.TempDir(), 2); err != nil {
			t.Fatal(err)
		}
		if err := c.measure(t.Context(), 0); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
