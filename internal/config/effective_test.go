package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestValuesHaveTheirSources(t *testing.T) {
	s, err := Parse("x.yaml", []byte("cluster: a\nnode_id: n1\nstate_budget: 65536\nseeds: [s]\nstate_file: '{node_id}.json'\n"),
		[]string{"HEARSAY_CLUSTER=b", "HEARSAY_PROBE_INTERVAL=2 s"}, []string{"labels=y=2,x=1"})
	if err != nil {
		t.Fatal(err)
	}
	values := s.Values()
	for _, want := range []Value{
		{"cluster", `"b"`, "HEARSAY_CLUSTER"}, {"probe_interval", "2s", "HEARSAY_PROBE_INTERVAL"}, {"state_budget", "64KiB", "x.yaml:3"},
		{"seeds", `["s:7946"]`, "x.yaml:4"}, {"state_file", `"n1.json"`, "x.yaml:5"}, {"labels", `{"x": "1", "y": "2"}`, "flag"},
		{"udp.listen", "127.0.0.1:7946", "default"}, {"udp.insecure", "false", "default"}, {"gossip_interval", "a fifth of probe_interval", "default"},
	} {
		if !slices.Contains(values, want) {
			t.Errorf("%v is not in %v", want, values)
		}
	}
	if slices.ContainsFunc(values, func(v Value) bool { return strings.HasPrefix(v.Key, "quic.") || v.Text == "" }) {
		t.Errorf("a setting of an unused transport, or an empty one: %v", values)
	}
	defaults := newSettings(nil, "")
	for _, row := range table(defaults) {
		if got := row.get(defaults); row.defaultValue != "" && !row.isDefaultComputed && strings.Trim(got, `"`) != row.defaultValue {
			t.Errorf("%s is %s, want its default %s", row.key, got, row.defaultValue)
		}
	}
}

func TestLikelyMistakesInValuesGetWarnings(t *testing.T) {
	for _, test := range []struct{ file, variable, flags, want string }{
		{variable: "HEARSAY_CLUSTER=prod  # checked", want: `comment, "# checked"`},
		{variable: `HEARSAY_CLUSTER="prod" # checked`, want: "comment"},
		{variable: "HEARSAY_STATE_FILE=/var/state\t#old", want: "comment"},
		{variable: "HEARSAY_ROLES=a,b // both", want: "comment"},
		{variable: "HEARSAY_LABELS=a=1 ; first", want: "comment"},
		{variable: "HEARSAY_SEEDS=10.0.0.7 ; old host", want: "comment"},
		{file: "seeds:\n- 10.0.0.7 ; checked", want: "comment"},
		{variable: "HEARSAY_SEEDS=10.0.0.7 ; b.example"},
		{file: "cluster: prod# checked", want: "comment"},
		{file: "cluster: prod ; checked", want: "comment"},
		{variable: `HEARSAY_CLUSTER="prod`, want: "quote or mark"},
		{variable: "HEARSAY_CLUSTER==prod", want: "quote or mark"},
		{file: `cluster: prod"`, want: "quote or mark"},
		{file: "cluster: prod,", want: "quote or mark"},
		{variable: "HEARSAY_LABELS=a =1", want: `the name "a "`},
		{variable: "HEARSAY_CLUSTER=pr\u200bod", want: "invisible"},
		{variable: "HEARSAY_ZONE=eu\u00a01", want: "invisible"},
		{file: "cluster: prod.", want: "quote or mark"},
		{file: "cluster: ｐｒｏｄ", want: "full-width"},
		{variable: "hearsay_cluster=prod", want: "write HEARSAY_CLUSTER"},
		{variable: "\ufeffHEARSAY_CLUSTER=prod", want: "write HEARSAY_CLUSTER"},
		{variable: "HEARSAY_KEY_FILE=keys", want: "write HEARSAY_UDP_KEY_FILE or HEARSAY_QUIC_KEY_FILE"},
		{variable: "HEARSAY_LABELS_SHARD=7", want: "write HEARSAY_ADD_LABELS=shard=7"},
		{flags: "labels=a=1 labels=b=2", want: "replaces the list"},
		{file: `labels: {build: "no. #12", url: "http://x/#top", colour: "#fff", text: "it's 'a b'"}`},
		{variable: "HEARSAY_LABELS=url=http://x/#top,colour=#fff"},
		{variable: "HEARSAY_SERVICE_HOST=10.0.0.1"},
		{variable: "HEARSAY_ADMIN=unix:///a"},
	} {
		s, err := Parse("x.yaml", []byte("node_id: a\n"+test.file), []string{test.variable}, strings.Fields(test.flags))
		if err != nil {
			t.Errorf("%+v: %v", test, err)
		} else if len(s.Warnings) != min(len(test.want), 1) || !strings.Contains(fmt.Sprint(s.Warnings), test.want) {
			t.Errorf("%+v: warnings %v", test, s.Warnings)
		}
	}
}

func TestErrorForEntryShowsFormThatWorks(t *testing.T) {
	for flag, want := range map[string]string{"services.http=8080": "services+=http=8080", "labels.a.b=c": "labels+=a.b=c", "label.a=b": "labels+=a=b"} {
		if _, err := Parse("", nil, nil, []string{"node_id=a", flag}); err == nil || !strings.Contains(err.Error(), "write "+want+",") {
			t.Errorf("%s: %v, want %s", flag, err, want)
		}
		if s, err := Parse("", nil, nil, []string{"node_id=a", want}); err != nil || len(s.Node.Labels)+len(s.Node.Services) != 1 {
			t.Errorf("%s: %v", want, err)
		}
	}
	if _, err := Parse("x.yaml", []byte("node_id: a\nlabels.a: b"), nil, nil); err == nil || !strings.Contains(err.Error(), "write labels: {a: VALUE}") {
		t.Errorf("in a file: %v", err)
	}
}

func TestErrorNamesQuotesThatHaveCausedIt(t *testing.T) {
	if _, err := Parse("", nil, []string{`HEARSAY_SERVICES="http=8080"`}, []string{"node_id=a"}); err == nil || !strings.Contains(err.Error(), "with all its characters") {
		t.Error(err)
	}
}
