package diagnosis

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/membership"
	"github.com/hearsay-gossip/hearsay/transport"
)

func healthy(id string) Facts {
	return Facts{View: &membership.View{Self: id}, Now: time.Unix(1e9, 0), Condition: membership.Condition{ProbeInterval: time.Second}}
}

func firstAnswer(f Facts, settings map[string]string, maxBytes int) []byte {
	return NewReport(f, settings).Answer(nil, maxBytes)
}

// Each member asks the other two, and finds the same.
func TestOneOfThreeDiffers(t *testing.T) {
	for want, change := range map[string]func(*Facts, map[string]string){
		"[]": func(f *Facts, _ map[string]string) {
			f.Now = f.Now.Add(4 * time.Second)
			f.Delays.Note(f.Now.Add(-time.Minute), time.Hour, time.Second, 3*time.Second)
			f.Delays.Note(f.Now, time.Second, time.Second, 3*time.Second)
		},
		"[c: its clock is 1h0m0s ahead of the others; synchronise": func(f *Facts, _ map[string]string) { f.Now = f.Now.Add(time.Hour) },
		"[c: its clock is 30s behind the others; synchronise":      func(f *Facts, _ map[string]string) { f.Now = f.Now.Add(-30 * time.Second) },
		"[c: the version of hearsay is v2, but v1 on a, b; finish": func(_ *Facts, s map[string]string) { s[SettingVersion] = "v2" },
		"[c: the use of keys is [1 encrypts, 2 decrypts], but [1 encrypts] on a, b; finish the rotation": func(f *Facts, _ map[string]string) {
			f.Keys = append(f.Keys, transport.Key{Fingerprint: "2", Use: transport.KeyDecrypts})
		},
		"[c: was paused for 6s, until 2001-09-09T01:46:40Z; look for swapping": func(f *Facts, _ map[string]string) {
			f.Delays.Note(f.Now, 6*time.Second, time.Second, 3*time.Second)
		},
	} {
		all := []Facts{healthy("a"), healthy("b"), healthy("c")}
		var answers []membership.Answer
		for i := range all {
			settings := map[string]string{SettingVersion: "v1"}
			if all[i].Keys = []transport.Key{{Fingerprint: "1", Use: transport.KeyEncrypts}}; i == 2 {
				change(&all[i], settings)
			}
			answers = append(answers, membership.Answer{ID: all[i].View.Self, HasAnswered: true, Report: firstAnswer(all[i], settings, 1000)})
		}
		for _, f := range all {
			if d := Combine(f, answers, 0); !strings.HasPrefix(fmt.Sprint(d.Findings), want) || len(d.Findings) > 1 || len(d.Examined) != 3 {
				t.Errorf("%s finds %v, want %s", f.View.Self, d, want)
			}
		}
	}
}

func TestMemberWithoutReportHasAnotherVersion(t *testing.T) {
	d := Combine(healthy("a"), []membership.Answer{{ID: "b", HasAnswered: true}, {ID: "c", HasAnswered: true, Report: []byte{0xff}}}, 0)
	if got := fmt.Sprint(d.Findings); !strings.HasPrefix(got, "[b, c: runs another version of hearsay") {
		t.Error(got)
	}
}

func FuzzReportIsSafeToPrint(f *testing.F) {
	f.Add((&hearsayv1.Report{
		Clock: math.MinInt64, Keys: []hearsayv1.ReportKey{{ExpiresAt: math.MaxInt64}},
		Findings: []hearsayv1.ReportFinding{{Kind: Returning, Node: "\x1b", Problem: "\n", Remedy: "\r"}},
	}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, report []byte) {
		d := Combine(healthy("a"), []membership.Answer{{ID: "b", Report: report}}, 0)
		if _, err := json.Marshal(d); err != nil || strings.ContainsAny(fmt.Sprint(d.Findings), "\x1b\n\r") {
			t.Errorf("%q, %v", d.Findings, err)
		}
	})
}

func TestManualHasAllKinds(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/findings.md")
	for _, kind := range Kinds {
		if !strings.Contains(string(page), "\n| `"+kind+"` |") {
			t.Errorf("no row for %s: %v", kind, err)
		}
	}
}

func TestAnotherPortNamesConntrack(t *testing.T) {
	advertised := []membership.Endpoint{{Network: "udp", Address: netip.MustParseAddrPort("10.0.0.4:7946")}}
	for observed, want := range map[string]string{
		"10.0.0.4:1024": "conntrack -D -p udp --orig-port-dst 7946", "10.0.0.5:1024": "set advertise", "10.0.0.4:7946": "open its UDP port",
	} {
		remedy := Address{Advertised: advertised, Observed: netip.MustParseAddrPort(observed)}.Finding("n4").Remedy
		if !strings.Contains(remedy, want) || strings.Contains(remedy, "conntrack") != strings.Contains(want, "conntrack") {
			t.Errorf("seen at %s: %s", observed, remedy)
		}
	}
}

// The node shows b as dead, so only the report of b knows that c has its address.
func TestSharedAddressInAReportExplainsTheReturnOfTheOtherMember(t *testing.T) {
	at := func(id, address string, status membership.Status) membership.Member {
		return membership.Member{ID: id, Status: status, Endpoints: []membership.Endpoint{{Network: "udp", Address: netip.MustParseAddrPort(address)}}}
	}
	f := healthy("a")
	f.Returning = []string{"c"}
	f.View = new(membership.ViewBuilder).Apply(membership.TopologyUpdated{View: f.View, Full: true, Changed: []membership.Member{
		at("a", "10.0.0.1:7946", membership.StatusUp), at("b", "10.0.0.2:7946", membership.StatusDead), at("c", "10.0.0.2:7946", membership.StatusDead),
	}})
	report := &hearsayv1.Report{Clock: f.Now.Unix(), Findings: []hearsayv1.ReportFinding{{Kind: SharedAddress, Node: "b", Problem: twinsPrefix + "10.0.0.2:7946"}}}
	got := Combine(f, []membership.Answer{{ID: "a", Report: NewReport(f, nil).Whole()}, {ID: "b", Report: report.AppendTo(nil)}}, 0).Findings
	if len(got) != 1 || got[0].Kind != SharedAddress || fmt.Sprint(got[0].Nodes) != "[b c]" {
		t.Errorf("got %v", got)
	}
}

// Some probes for c arrive at b, which this node shows as dead.
func TestSharedAddressExplainsTheSymptomsOfTheMemberThatAnswersThere(t *testing.T) {
	shared := Address{SharedWith: "c"}.Finding("b")
	for symptom, want := range map[string]string{
		Suspect: "[c2]", NoAnswer: "[c2]", Returning: "[c2]", Unreachable: "[c2]", PacketLoss: "[c2]", Dead: "[c c2]", Paused: "[c c2]",
	} {
		got := findings{shared, {Kind: symptom, Nodes: []string{"c", "c2"}}}.tidy()
		i := slices.IndexFunc(got, func(f Finding) bool { return f.Kind == symptom })
		if len(got) != 2 || fmt.Sprint(got[i].Nodes) != want {
			t.Errorf("%s: got %v, want it for %s", symptom, got, want)
		}
	}
}
