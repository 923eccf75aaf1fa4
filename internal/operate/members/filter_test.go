package members

import (
	"encoding/json"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay"
)

var sample = []Member{
	Describe(hearsay.Member{ID: "a", Status: hearsay.StatusUp, Zone: "eu", Services: []hearsay.Service{{Name: "http"}, {Name: "grpc"}}},
		&hearsay.Metadata{Roles: []string{"web", "db"}, Labels: map[string]string{"shard": "7", "canary": ""}}),
	Describe(hearsay.Member{ID: "b", Status: hearsay.StatusSuspect, Health: hearsay.HealthDegraded, Zone: "us", Services: []hearsay.Service{{Name: "http"}}},
		&hearsay.Metadata{Roles: []string{"web"}, Labels: map[string]string{"shard": "a=b"}}),
	Describe(hearsay.Member{ID: "c", Status: hearsay.StatusUp, Health: hearsay.HealthUnhealthy}, nil),
	Describe(hearsay.Member{ID: "d", Status: hearsay.StatusDead, Zone: "eu"}, &hearsay.Metadata{Roles: []string{"Web"}}),
}

func parse(t *testing.T, text string) (Filter, error) {
	t.Helper()
	query, err := url.ParseQuery(text)
	if err != nil {
		t.Fatal(err)
	}
	return ParseQuery(query)
}

func TestFilterSelects(t *testing.T) {
	for text, want := range map[string]string{
		"": "abcd", "role=web": "ab", "role=web&role=db": "a", "role=none": "",
		"label=shard": "ab", "label=shard=7": "a", "label=shard=a=b": "b", "label=shard=": "", "label=canary=": "a", "label=shard&label=canary": "a",
		"service=http": "ab", "service=http&service=grpc": "a", "zone=eu": "ad", "zone=eu&zone=us": "abd",
		"status=up": "ac", "status=Suspect,+dead": "bd", "health=unreported": "ad", "health=degraded&health=unhealthy": "bc",
		"available=true": "ab", "zone=eu&status=up": "a",
	} {
		f, err := parse(t, text)
		got := ""
		for _, m := range sample {
			if f.Match(m) {
				got += m.ID
			}
		}
		if got != want || err != nil || f.IsZero() != (text == "") {
			t.Errorf("%s selects %q, want %q; %v", text, got, want, err)
		}
		var decoded Filter
		encoded, _ := json.Marshal(f)
		again, _ := ParseQuery(f.Query())
		if err := json.Unmarshal(encoded, &decoded); err != nil || !reflect.DeepEqual(decoded, f) || !reflect.DeepEqual(again, f) {
			t.Errorf("%s: %v from JSON, %v from a URL; %v", text, decoded, again, err)
		}
	}
}

func TestFilterRefusesWhatIsProbablyAMistake(t *testing.T) {
	for _, text := range []string{"role=", "zone=", "service=", "label=", "label==7", "status=,", "status=unknown", "health=fine", "available=false"} {
		if _, err := parse(t, text); err == nil || !strings.Contains(err.Error(), "give") {
			t.Errorf("%s: %v", text, err)
		}
	}
	if new(Filter).Add("colour", "red") == nil || (Filter{Role: []string{""}}).Check() == nil {
		t.Error("an unknown key or an empty role is accepted")
	}
}

func TestFilterUsesTheHealthOfItsServices(t *testing.T) {
	m := Describe(hearsay.Member{
		Status: hearsay.StatusUp, Services: []hearsay.Service{{Name: "db"}},
		ServiceHealth: map[string]hearsay.Health{"db": hearsay.HealthDegraded, "web": hearsay.HealthUnhealthy},
	}, nil)
	for text, want := range map[string]bool{
		"service=db&available=true": true, "service=db&health=degraded": true, "service=web&health=unhealthy": true,
		"service=web": false, "service=web&health=unhealthy&available=true": false, "service=db&health=unhealthy": false, "health=unhealthy": false,
	} {
		if f, err := parse(t, text); err != nil || f.Match(m) != want {
			t.Errorf("%s: want %v; %v", text, want, err)
		}
	}
}
