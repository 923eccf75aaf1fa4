package diagnosis

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/membership"
)

func TestNodeWhoseSeedHasAnsweredIsNotToldToStartACluster(t *testing.T) {
	f := Facts{View: &membership.View{Self: "a"}, IsJoining: true, Advertised: netip.MustParseAddrPort("10.0.0.2:7946")}
	f.AnsweringSeed = netip.MustParseAddrPort("10.0.0.1:7946")
	found := Find(f)
	if len(found) != 1 || !strings.Contains(found[0].Problem, "10.0.0.1:7946 has answered") || strings.Contains(found[0].Remedy, "hearsay join") {
		t.Errorf("findings: %+v", found)
	}
}
