package hearsaymemberlist

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestProcessMustConfirmItsGeneration(t *testing.T) {
	for name, test := range map[string]struct {
		hasMethod bool
		restarts  hearsay.Generation
		err       error
		want      bool
	}{
		"same process": {hasMethod: true, want: true},
		"successor":    {hasMethod: true, restarts: 1},
		"failed call":  {hasMethod: true, err: errors.New("busy")},
		"no handler":   {},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := sim.New(sim.Options{Nodes: 2, Main: func(n *sim.Node) error {
				if !test.hasMethod {
					return nil
				}
				return n.HandleCalls(hearsay.Signature{Name: generationMethod}, func(context.Context, []byte) ([]byte, error) {
					return encodeGeneration(n.Generation() + test.restarts), test.err
				})
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.Run(5 * time.Second); err != nil {
				t.Fatal(err)
			}
			asker, results := c.Node("n0"), make(chan bool, 1)
			known, _ := asker.View().Get("n1")
			asker.Go(func() { results <- confirmsGeneration(t.Context(), asker, known) })
			if err := c.Until(func() bool { return len(results) > 0 }, time.Minute); err != nil {
				t.Fatal(err)
			}
			if got := <-results; got != test.want {
				t.Errorf("confirmsGeneration returns %t", got)
			}
		})
	}
}
