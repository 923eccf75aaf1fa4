package diagnosis

import (
	"fmt"
	"testing"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

// A file can have all authorities that a system trusts.
func TestManyAuthoritiesFitReportAndAreCompared(t *testing.T) {
	const maxBytes = 400
	report := func(last string) *hearsayv1.Report {
		f := Facts{View: &membership.View{Self: "a"}}
		for i := range 150 {
			f.Keys = append(f.Keys, transport.Key{Fingerprint: fmt.Sprintf("%08x", i), Use: transport.KeyCertifies, Authority: "an authority with a long name"})
		}
		f.Keys[149].Fingerprint = last
		r, encoded := new(hearsayv1.Report), firstAnswer(f, nil, maxBytes)
		if err := r.Unmarshal(encoded); err != nil || len(encoded) > maxBytes || r.IsCut || len(r.Keys) > 0 || len(r.Authorities) == 0 {
			t.Fatalf("%d bytes, %v: %+v", len(encoded), err, r)
		}
		return r
	}
	var l findings
	l.compareSettings(map[string]*hearsayv1.Report{"a": report("x"), "b": report("y"), "c": report("x"), "without keys": {}})
	if len(l) != 1 || fmt.Sprint(l[0].Nodes) != "[b]" {
		t.Errorf("findings %v, want one for b", l)
	}
}
