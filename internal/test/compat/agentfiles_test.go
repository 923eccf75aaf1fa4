//go:build unix

package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// agentFolder has the files of an agent of a release, and what the agent has answered after a start with them.
const agentFolder = "agent"

const (
	kvFile      = "kv.db"
	changesFile = "changes.json"
	quorumFile  = "quorum.db"
	outputsFile = "outputs.json"
	answersFile = "answers.names"
)

// agentFiles are the files that the agent stores.
var agentFiles = []string{kvFile, changesFile, quorumFile}

// TestRecordAgent adds agentFolder to the records of TestRecordRelease.
func TestRecordAgent(t *testing.T) {
	testenv.Long(t)
	r := release(os.Getenv(recordVariable))
	if r == "" {
		testenv.NotApplicable(t, ".ci/compat record records a release")
	}
	today := build(t, "today", "../../..")
	c := newCluster(t, today, "udp")
	a := c.startWithFiles(today)
	for _, command := range []string{
		"kv set text größe", "kv set bytes \xff\xfe", "kv set ban abuse -for 800000h", "kv add signups 7", "kv set removed 1", "kv remove removed",
		"state set version=1.1 roles=db labels.shard=7", "service set http=80",
	} {
		a.operate(strings.Fields(command)...)
	}
	a.leave()
	must(t, os.Mkdir(r.path(agentFolder), 0o777))
	for _, name := range agentFiles {
		must(t, os.WriteFile(r.path(agentFolder, name), readFile(t, filepath.Join(c.folder, name)), 0o666))
	}
	a = c.startWithFiles(today)
	writeJSON(t, r.path(agentFolder, outputsFile), a.outputs())
	must(t, os.WriteFile(r.path(agentFolder, answersFile), []byte(a.answers().String()), 0o666))
}

// testAgentFiles returns a test that starts an agent of today with the files of a release. It must print what the released one did.
func testAgentFiles(r release) clusterTest {
	return func(c *cluster, _, today version) {
		r.copyAgentFiles(c.t, c.folder)
		a := c.startWithFiles(today)
		var recorded map[string]string
		readJSON(c.t, r.path(agentFolder, outputsFile), &recorded)
		for command, want := range recorded {
			if got := string(a.operate(strings.Fields(command)...)); entriesOf(got) != entriesOf(want) {
				c.t.Errorf("hearsay %s prints\n%s\nand printed\n%s", command, got, want)
			}
		}
		if r == previous {
			changed := readNames(c.t, "testdata/changed.names")
			for _, problem := range unexplained(broken(readNames(c.t, r.path(agentFolder, answersFile)), a.answers()), changed, UpgradeSteps(c.t)) {
				c.t.Error(problem)
			}
		}
		a.leave()
	}
}

func (r release) copyAgentFiles(t *testing.T, to string) {
	for _, name := range agentFiles {
		if r.has(agentFolder, name) {
			must(t, os.WriteFile(filepath.Join(to, name), readFile(t, r.path(agentFolder, name)), 0o600))
		}
	}
}

// startWithFiles starts a single agent that has each feature with a file or a route.
func (c *cluster) startWithFiles(v version) *agent {
	c.flags = []string{
		"-kv", "-kv-file", filepath.Join(c.folder, kvFile), "-changes-file", filepath.Join(c.folder, changesFile),
		"-expect", "1", "-set", "agent.quorum.dir=" + c.folder,
	}
	a := c.startAgent("n1", v, v, "agent.checks={name: job, ttl: 24h}", "agent.placements={shards: 4}", "agent.handlers={name: echo, program: cat}")
	a.operate("wait", "-members", "1")
	a.operate("renew", "job")
	testenv.Eventually(c.t, "the agent holds its shards", func() bool {
		answer, _ := a.request("/v1/owners?key=a", "")
		return bytes.Contains(bytes.ReplaceAll(answer, []byte(" "), nil), []byte(`"holds":true`))
	})
	return a
}

// exportMarks matches the first and the last line of "hearsay kv export", which releases before 0.7 did not print.
var exportMarks = regexp.MustCompile(`(?m)^\{"(hearsay_export|total_entries)":\d+\}\n`)

func entriesOf(output string) string { return exportMarks.ReplaceAllString(output, "") }

// outputs returns what the commands print that show the content of the files.
func (a *agent) outputs() map[string]string {
	outputs := make(map[string]string)
	for _, command := range []string{"kv export", "kv list", "state get"} {
		outputs[command] = string(a.operate(strings.Fields(command)...))
	}
	return outputs
}

// answers returns the fields in the answers of the routes that need an agent. Unknown fields of a body are errors.
func (a *agent) answers() Names {
	names := make(Names)
	a.addAnswersOfLocks(names)
	a.addAnswer(names, "/v1/health", `{"health":"healthy","service":"http"}`)
	testenv.Eventually(a.t, "the view has the health of the service", func() bool {
		answer, _ := a.request("/v1/members", "")
		return bytes.Contains(answer, []byte(`"service_health"`))
	})
	for _, r := range []struct{ path, body string }{
		{"/v1/publish", `{"topic":"deploy","text":"x","wait":"1m"}`},
		{"/v1/publish", `{"topic":"deploy","base64":"/w=="}`},
		{"/v1/renew", `{"check":"job","warning":false}`},
		{"/v1/fields", ""},
		{"/v1/reports", `{"prefixes":["quorum"]}`},
		{"/v1/members", ""},
		{"/v1/checks", ""},
		{"/v1/owners?key=a", ""},
		{"/v1/placements", ""},
		{"/v1/round-trips", ""},
		{"/v1/kv?prefix=", ""},
		{"/v1/kv?key=ban", ""},
		{"/v1/kv", `{"writes":[{"set":"a","value":"1","for":"1h"},{"set":"b","base64":"/w=="},{"add":"c","amount":2},{"remove":"d"}],"wait":"all","timeout":"1m"}`},
		{"/v1/call", `{"method":"echo","text":"x","role":["db"],"label":["shard=7"],"service":["http"],"status":["up"],"health":["healthy"],"available":true}`},
		{"/v1/services", `{"services":{"grpc":"90","http":null}}`},
		{"/v1/renew", `{"check":"job","output":"late","failing":true}`},
		{"/v1/reload", `{}`},
	} {
		a.addAnswer(names, r.path, r.body)
	}
	return names
}

// addAnswersOfLocks takes a lock with each kind of lease. Package app checks the routes that need a map or a service.
func (a *agent) addAnswersOfLocks(names Names) {
	var lock struct{ Token uint64 }
	must(a.t, json.Unmarshal(a.addAnswer(names, "/v1/lock/acquire", `{"name":"job","timeout":"1m"}`), &lock))
	a.addAnswer(names, "/v1/lock/renew", fmt.Sprintf(`{"name":"job","token":%d,"wait":true}`, lock.Token))
	a.addAnswer(names, "/v1/quorum/status", `{}`)
	a.addAnswer(names, "/v1/lock/release", fmt.Sprintf(`{"name":"job","token":%d}`, lock.Token))
	must(a.t, json.Unmarshal(a.addAnswer(names, "/v1/lock/acquire", `{"name":"long","ttl":"1h"}`), &lock))
	answer, status := a.request("/v1/lock/acquire", `{"name":"long","try":true}`)
	if status != http.StatusConflict {
		a.t.Errorf("a try of a lock that is held: %d %s", status, answer)
	}
	a.addAnswer(names, "/v1/quorum/status", `{}`)
	a.addAnswer(names, "/v1/lock/renew", fmt.Sprintf(`{"name":"long","token":%d,"stopping":true}`, lock.Token))
	a.addAnswer(names, "/v1/lock/release", fmt.Sprintf(`{"name":"long","token":%d}`, lock.Token))
}

// addAnswer sends a request that must succeed, and adds the fields of the answer that it returns.
func (a *agent) addAnswer(names Names, path, body string) []byte {
	answer, status := a.request(path, body)
	if status != http.StatusOK {
		a.t.Errorf("%s %s: %d %s", path, body, status, answer)
	}
	must(a.t, names.AddJSON(path, answer))
	return answer
}

// request sends a POST, or without a body a GET.
func (a *agent) request(path, body string) (answer []byte, status int) {
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", strings.TrimPrefix(a.address, "unix://"))
		},
	}}
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	request, err := http.NewRequestWithContext(testenv.Context(a.t), method, "http://localhost"+path, strings.NewReader(body))
	must(a.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	must(a.t, err)
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	must(a.t, err)
	return answer, response.StatusCode
}
