package sharded

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

func TestWarningOfADurableStoreWithoutAQuorum(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		kind  storeKind
		stage placement.Stage
		want  int
	}{{plain, placement.StageGossip, 3}, {plain, placement.StageQuorum, 0}, {inMemory, placement.StageGossip, 0}} {
		d := deploy(t, setup{seed: testenv.Seed(1), nodes: 3, shards: 2}, c.kind, c.stage)
		if got := strings.Count(d.log.String(), "but no quorum"); got != c.want {
			t.Errorf("%+v: %d warnings", c, got)
		}
	}
}

func TestWarningOfPlaintextBesideAnEncryptedTransport(t *testing.T) {
	for _, c := range []struct {
		hasKeys, hasTLS bool
		service         string
		want            int
	}{{true, false, "http", 1}, {true, true, "http", 0}, {true, false, "", 0}, {false, false, "http", 0}} {
		var warnings atomic.Int32
		log := writerFunc(func(line []byte) (int, error) {
			warnings.Add(int32(strings.Count(string(line), "in plaintext")))
			return len(line), nil
		})
		cluster := servers{TLS: c.hasTLS, Change: func(_ *server, config *Config) {
			config.Service, config.Logger = c.service, slog.New(slog.NewTextHandler(log, nil))
		}}
		if c.hasKeys {
			cluster.t = t
			cluster.useUDPKeys(udp.Config{}.Plaintext)
		}
		cluster.run(t, 1, func(*testing.T, *servers) {})
		if got := int(warnings.Load()); got != c.want {
			t.Errorf("%+v: %d warnings", c, got)
		}
	}
}
