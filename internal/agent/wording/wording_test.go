package wording

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/config"
)

var names = Names{Values: []config.Value{
	{Key: "cluster", Source: "HEARSAY_CLUSTER"}, {Key: "quic.listen", Source: "file"}, {Key: "tcp.listen", Source: "HEARSAY_TCP_LISTEN"},
}}

func TestRewordingKeepsTheUsersText(t *testing.T) {
	for _, text := range []string{
		"node.yaml:3: udp: is a list", `unknown member "a: udp: Cluster"`, "open /srv/Cluster/keys: denied", "cluster: Cluster is full",
	} {
		if got := names.Reword(errors.New(text)); got.Error() != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestSettingsHaveTheNamesThatTheUserTyped(t *testing.T) {
	inUse := setting.Errorf("{Listen} is in use by %s", "Cluster")
	err := fmt.Errorf("hearsay: %w", errors.Join(
		setting.Errorf("{Cluster} is empty"), setting.OfTransport("quic", inUse), setting.OfTransport("tcp", inUse)))
	want := "HEARSAY_CLUSTER is empty\nquic.listen is in use by Cluster\nHEARSAY_TCP_LISTEN is in use by Cluster"
	if got := names.Reword(err); got.Error() != want || !errors.Is(got, inUse) {
		t.Errorf("got %q, want %q", got, want)
	}
}
