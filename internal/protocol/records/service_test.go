package records

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
)

// decodeServices returns the services that other nodes read from an owner part with an endpoint
// at 10.0.0.2.
func decodeServices(t *testing.T, services []hearsayv1.Service) []Service {
	t.Helper()
	part := &hearsayv1.OwnerPart{
		Endpoints: []hearsayv1.Endpoint{{Transport: "udp", IP: []byte{10, 0, 0, 2}, Port: 7946}},
		Status:    hearsayv1.NodeStatusUp, Services: services,
	}
	table, rec := sampleTable(t, "a"), sampleRecord("b", 2)
	rec.Owner = part.AppendTo(nil)
	mustMerge(t, table, 0, rec)
	return table.LookupID("b").Services()
}

func TestServicesHaveAnAddressThatOtherNodesReach(t *testing.T) {
	for address, want := range map[string]string{
		"8401":                "10.0.0.2:8401",
		":8401":               "10.0.0.2:8401",
		"0.0.0.0:8401":        "10.0.0.2:8401",
		"[::]:8401":           "10.0.0.2:8401",
		"[::ffff:0.0.0.0]:80": "10.0.0.2:80",
		"10.0.0.7:8401":       "10.0.0.7:8401",
		"[::ffff:1.2.3.4]:80": "1.2.3.4:80",
		"[fd00::7]:65535":     "[fd00::7]:65535",
		"":                    "",
		":":                   "",
		"0":                   "",
		"65536":               "",
		"http":                "",
		"::1":                 "",
		"example.com:80":      "",
		"10.0.0.7":            "",
		"10.0.0.7:0":          "",
		"224.0.0.1:80":        "",
		"[fe80::1%eth0]:80":   "",
	} {
		service, err := EncodeService("http", address)
		if want == "" {
			if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("%q", address)) {
				t.Errorf("%q: error %v", address, err)
			}
			continue
		}
		got := decodeServices(t, []hearsayv1.Service{service})
		if err != nil || len(got) != 1 || got[0] != (Service{"http", netip.MustParseAddrPort(want)}) {
			t.Errorf("%q: other nodes see %v, want %s; error %v", address, got, want, err)
		}
	}
}

// A node that does not know services accepts the record, so all others must accept it, too.
func TestInvalidServicesAreIgnoredAndTheRecordIsAccepted(t *testing.T) {
	got := decodeServices(t, []hearsayv1.Service{
		{Port: 1}, {Name: "a"}, {Name: "b", Port: 1 << 16}, {Name: "c", Port: 1, IP: []byte{1, 2, 3}},
		{Name: "d", Port: 1, IP: []byte{0, 0, 0, 0}}, {Name: "valid", Port: 1},
	})
	if len(got) != 1 || got[0].Name != "valid" {
		t.Errorf("other nodes see %v", got)
	}
}
