package hearsay_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/state"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/memory"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestErrorsHaveOnePrefix(t *testing.T) { testenv.Virtual(t, testErrorsHaveOnePrefix) }

func testErrorsHaveOnePrefix(t *testing.T) {
	ctx := t.Context()
	nodes, network, err := startOnMemory(ctx, "a", "b")
	defer closeAll(nodes)
	if err != nil {
		t.Fatal(err)
	}
	running, closed := nodes[0], nodes[1]
	closed.Close()
	start := func(cfg hearsay.Config) error {
		cfg.NodeID, cfg.Cluster = "c", "example"
		if cfg.Transport == nil {
			cfg.Transport = memory.Config{Network: network}
		}
		node, err := hearsay.Start(ctx, cfg)
		if err != nil {
			return err
		}
		defer node.Close()
		return node.HandleCalls(hearsay.Signature{Name: "method"}, nil)
	}
	errorOf := func(_ any, err error) error { return err }
	packages := strings.Fields("hearsay membership discovery gossiper state replica wire transport multi memory udp")
	isOtherText := func(part string) bool { return !slices.Contains(packages, part) }
	for name, c := range map[string]struct{ err, is error }{
		"interval":       {err: start(hearsay.Config{ProbeInterval: time.Hour})},
		"seeds":          {err: start(hearsay.Config{Seeds: []string{"a", "b"}})},
		"labels":         {start(hearsay.Config{Labels: map[string]string{strings.Repeat("k", 100): "v"}}), state.ErrFieldTooLarge},
		"transport":      {err: start(hearsay.Config{Transport: udp.Config{}})},
		"two transports": {err: start(hearsay.Config{AdditionalTransports: []transport.Opener{memory.Config{Network: network}}})},
		"observer":       {start(hearsay.Config{Observer: true, Seeds: []string{running.LocalAddr().String()}}), hearsay.ErrObserver},
		"join":           {err: running.Join(ctx, "a")},
		"services":       {err: running.UpdateServices(map[string]string{"http": "x"})},
		"quarantine":     {running.Quarantine(hearsay.QuarantineTarget{}, time.Hour), hearsay.ErrInvalidQuarantine},
		"roster":         {errorOf(hearsay.Rosters(ctx, running, closed.Metadata())), hearsay.ErrNotOpen},
		"call":           {errorOf(setLevel.CallAll(ctx, closed, nil)), hearsay.ErrClosed},
		"wait":           {closed.WaitMembers(ctx, 9, nil), hearsay.ErrClosed},
	} {
		if c.err == nil || c.is != nil && !errors.Is(c.err, c.is) {
			t.Errorf("%s: got %v, want an error that matches %v", name, c.err, c.is)
			continue
		}
		for i, line := range strings.Split(c.err.Error(), "\n") {
			if n := len(slices.DeleteFunc(strings.Split(line, ": "), isOtherText)); n > 1 || i == 0 && n == 0 {
				t.Errorf("%s: %d prefixes in %q", name, n, line)
			}
		}
	}
}
