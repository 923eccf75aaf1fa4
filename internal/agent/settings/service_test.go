package settings

import (
	"fmt"
	"strings"
	"testing"
)

func TestChecks(t *testing.T) {
	for entry, want := range map[string]string{
		"web=http://localhost:80/a?b=c,d":                     "[{web http://localhost:80/a?b=c,d   0s 1s 1s 2 [] false ",
		"db=tcp://[::1]:5432":                                 "[{db  [::1]:5432  0s 1s 1s 2 [] false ",
		"job=ttl:30 s":                                        "[{job    30s 0s 0s 0 [] false ",
		"disk=./df --max=9,5":                                 "[{disk   ./df --max=9,5 0s 1s 1s 2 [] false ",
		"{name: a, tcp: 80, interval: 1m}":                    "[{a  127.0.0.1:80  0s 1m0s 10s 2 [] false ",
		"{name: a, ttl: 1s, failures: 3}":                     "remove interval, timeout and failures",
		"{name: a, tcp: 80, ttl: 1s}":                         "has 2 of http",
		"a@web+db=tcp://80":                                   " [web db] false ",
		"{name: a, program: x, services: web, warnings: yes}": " [web] true ",
		"a@=tcp://80":                                         "services: is empty",
		"{name: a, tcp: 80, services: []}":                    "services is empty",
		"{name: a, tcp: 80, warnings: true}":                  "only to http and program",
		"{name: a, tcp: 80, headers: {a: b}}":                 "only to http",
		"{name: a, http: 'http://a', ca_file: b}":             "only to HTTPS",
		"./check -p secret@ -w=1":                             "has no name",
		"{name: a}":                                           "has 0 of http",
		"[a=ttl:1s, a=ttl:2s]":                                `another check has the name "a"`,
		"a=127.0.0.1:80":                                      "write a=tcp://127.0.0.1:80",
		"http://localhost/":                                   "has no name",
		"http://localhost/?a=b":                               "has no name",
		"a=tcp://localhost":                                   "is neither a port",
		"a=http://localhost:99999":                            "is not a URL",
		"{name: a, http: localhost:80}":                       "is not a URL",
		"a=https://user:secret@localhost:8080":                "has a user or a password",
	} {
		s, err := parseAgent(t, nil, []string{"HEARSAY_AGENT_CHECKS=" + entry}, []string{"node_id=a"})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(s.Service.Checks)
		}
		if !strings.Contains(got, want) || strings.Contains(got, "secret@") {
			t.Errorf("%s: %s, want %s", entry, got, want)
		}
	}
}
