package diagnosis

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/transport"
)

func TestNodeWithoutAnswersNamesOtherSources(t *testing.T) {
	for _, lack := range []func(*Facts){
		func(f *Facts) { f.IsJoining = true },
		func(f *Facts) { f.IsCutOff = true },
		func(f *Facts) { f.IsFirst, f.SilentSeeds = true, f.Seeds },
	} {
		f := healthy("a")
		f.Seeds = []netip.AddrPort{netip.MustParseAddrPort("10.0.0.102:7946")}
		f.Advertised, f.OtherSource = netip.MustParseAddrPort("10.0.0.101:7946"), netip.MustParseAddr("10.0.0.1")
		f.Transport = transport.Info{Networks: []string{"udp"}, LastFiltered: netip.MustParseAddr("10.0.0.2")}
		if found := Find(f); len(found) > 0 {
			t.Errorf("a node that works has the findings %v", found)
		}
		lack(&f)
		const want = "it advertises 10.0.0.101, but its host sends from 10.0.0.1; its udp.allow or udp.deny drops packets from 10.0.0.2"
		if got := fmt.Sprint(Find(f)); !strings.Contains(got, want) {
			t.Errorf("the findings are %s, want %s", got, want)
		}
	}
}
