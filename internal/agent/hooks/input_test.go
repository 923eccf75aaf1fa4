package hooks

import (
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
	"github.com/hearsay-gossip/hearsay/internal/operate/changes"
	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

func inputWith(m members.Member) input {
	return input{Changes: []changes.Change{{Kinds: []string{"labels", "health"}, Member: m}}, Members: []members.Member{m}}
}

func TestLinesHaveTheirFields(t *testing.T) {
	m := members.Describe(hearsay.Member{
		ID: "web-1", Status: hearsay.StatusUp, Endpoints: []hearsay.Endpoint{{Address: netip.MustParseAddrPort("[fd00::1]:7946")}},
		Services: []hearsay.Service{{Name: "http", Address: netip.MustParseAddrPort("[fd00::1]:80")}},
	}, &hearsay.Metadata{Labels: map[string]string{"b": "x y", "a": ""}})
	for address, conditions := range map[string][]string{"fd00::1": nil, "[fd00::1]:80": {"service=http"}, "-": {"service=lost"}} {
		rest := "\tweb-1\t" + address + "\tup\tunreported\t-\thttp=[fd00::1]:80\ta=,b=x%20y\n"
		job := newHook(t, settings.Hook{Input: "lines", Members: conditions}).subject.(memberSubject).job(inputWith(m))
		if want := "labels,health" + rest + "member" + rest; string(job.Input) != want {
			t.Errorf("the input is\n%s, want\n%s", job.Input, want)
		}
	}
}

func TestLineOfAFailedServiceHasItsAddressAndHealth(t *testing.T) {
	before := members.Describe(hearsay.Member{ID: "a", Status: hearsay.StatusUp}, nil)
	after := before
	before.Services = []hearsay.Service{{Name: "http", Address: netip.MustParseAddrPort("10.0.0.1:80")}}
	after.ServiceHealth = map[string]hearsay.Health{"http": hearsay.HealthUnhealthy}
	in := input{Changes: []changes.Change{{Kinds: []string{"left"}, Member: after, Before: &before}}}
	if got := string(in.lines([]string{"http"})); got != "left\ta\t10.0.0.1:80\tup\tunhealthy\t-\t-\t-\n" {
		t.Errorf("the input is %q", got)
	}
}

// FuzzTextsStayData gives a member one text as its ID, role, service and label.
func FuzzTextsStayData(f *testing.F) {
	for _, text := range []string{"a\nmember\tb\t192.0.2.1", `","id":"b`, "a,b=c", "-", "-rf", "$(x) `y` *;\\", "%0A", "PATH", "\x00\xff\r\u2028"} {
		f.Add(text)
	}
	plain := regexp.MustCompile(`^[\w.:/@+%][\w.:/@+%-]*$`)
	f.Fuzz(func(t *testing.T, text string) {
		text += "x"[:max(0, 1-len(text))] // an ID is not empty
		address := netip.MustParseAddrPort("192.0.2.1:80")
		in := inputWith(members.Describe(hearsay.Member{ID: text, Services: []hearsay.Service{{Name: text, Address: address}}},
			&hearsay.Metadata{Roles: []string{text}, Labels: map[string]string{text: text}}))

		job := newHook(t, settings.Hook{Input: "lines"}).subject.(memberSubject).job(in)
		w := word(text)
		if decoded, err := url.PathUnescape(w); err != nil || decoded != text || !plain.MatchString(w) {
			t.Errorf("%q becomes %q", text, w)
		}
		rest := strings.Join([]string{"", w, "-", "unknown", "unreported", w, w + "=192.0.2.1:80", w + "=" + w}, "\t") + "\n"
		if want := "labels,health" + rest + "member" + rest; string(job.Input) != want {
			t.Errorf("the input is\n%s, want\n%s", job.Input, want)
		}

		job = newHook(t, settings.Hook{}).subject.(memberSubject).job(in)
		if got := decode(t, job).Members; len(got) != 1 || len(got[0].Labels) != 1 || got[0].ID != string([]rune(text)) || strings.Count(string(job.Input), "\n") != 1 {
			t.Errorf("the input is %s", job.Input)
		}
		if len(job.Variables) != 2 || job.Variables["FRESHNESS"] != "current" || job.Variables["EVENT"] != "labels health" {
			t.Errorf("the variables are %q", job.Variables)
		}
	})
}
