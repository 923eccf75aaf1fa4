package sharded

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport/udp"
)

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
