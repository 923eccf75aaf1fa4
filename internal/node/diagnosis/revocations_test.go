package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// b has refused the previous certificate of a, and has not met a since.
func TestReadmittedHostIsNotCalledRevoked(t *testing.T) {
	for _, test := range []struct {
		list      string
		problems  []transport.Problem
		isRevoked bool
	}{
		{"[1 revoked]", nil, false},
		{"[0 revoked]", nil, true},
		{"[1 revoked]", []transport.Problem{{Kind: transport.ProblemExpiry, Text: "members refuse it"}}, true},
	} {
		f := healthy("a")
		f.Problems = test.problems
		keys := []transport.Key{{NodeID: "a"}, {Use: transport.KeyCertifies}}
		f.Transport = transport.Info{Networks: []string{"quic"}, Revocations: test.list, Keys: keys}
		report := hearsayv1.Report{
			Settings: map[string]string{settingRevocations: "[1 revoked]"},
			Findings: []hearsayv1.ReportFinding{{Kind: PeerRefused, Node: "a", Problem: refusedPrefix + "its certificate is revoked"}},
		}
		d := Combine(f, []membership.Answer{{ID: "b", HasAnswered: true, Report: report.AppendTo(nil)}}, 0)
		if got := fmt.Sprint(d.Findings); strings.Contains(got, "is revoked") != test.isRevoked {
			t.Errorf("%+v: %s", test, got)
		}
	}
}
