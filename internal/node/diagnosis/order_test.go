package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// lonely returns the facts of a node with the symptoms of lost contact.
func lonely() Facts {
	f := healthy("a")
	f.Lacked = []string{"b", "c"}
	f.Reported = []Finding{{Kind: quorumLost, Remedy: "repair the network"}}
	return f
}

func TestExpiredCertificateIsTheFirstAndOnlyAdvice(t *testing.T) {
	f := lonely()
	f.Keys = []transport.Key{{Use: transport.KeyIdentifies, ExpiresAt: f.Now.Add(-time.Second)}}
	f.Problems = []transport.Problem{{Kind: transport.ProblemExpiry, Text: "its certificate has expired", Remedy: "renew it"}}
	found := Combine(f, nil, 0).Findings
	if len(found) != 3 || found[0].Kind != Certificate {
		t.Errorf("want the certificate, and then its two symptoms: %v", found)
	}
	for _, finding := range found {
		if !strings.HasPrefix(finding.Remedy, "renew") {
			t.Errorf("%s advises: %s", finding.Kind, finding.Remedy)
		}
	}
}

func TestFullDiskComesBeforeTheLostQuorum(t *testing.T) {
	found := findings{{Kind: quorumLost, Nodes: []string{"a", "b"}}, {Kind: quorumDisk, Nodes: []string{"b"}}}.tidy()
	if found[0].Kind != quorumDisk {
		t.Errorf("want the disk first: %v", found)
	}
}

func TestCausesComeBeforeTheirSymptoms(t *testing.T) {
	for want, cause := range map[string]func(*Facts){
		CutOff:      func(f *Facts) { f.IsCutOff = true },
		Unreachable: func(f *Facts) { f.Unreachable = new(Address) },
		Quarantine: func(f *Facts) {
			f.View.Quarantines = []membership.Quarantine{{QuarantineTarget: membership.QuarantineTarget{ID: "b"}}}
		},
	} {
		f := lonely()
		cause(&f)
		found := Find(f)
		if found[0].Kind != want {
			t.Errorf("want %s first: %v", want, found)
		}
	}
}
