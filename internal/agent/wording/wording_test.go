package wording

import (
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

func TestRewordingKeepsTheUsersText(t *testing.T) {
	names := Names{Values: []config.Value{{Key: "cluster", Source: "HEARSAY_CLUSTER"}}}
	for _, text := range []string{
		"node.yaml:3: udp: is a list", `unknown member "a: udp: Cluster"`, "open /srv/Cluster/keys: denied", "cluster state is full",
	} {
		if got := names.rewordLine(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
