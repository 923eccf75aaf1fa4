package main

import (
	"cmp"
	"encoding/json"
	"flag"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/openapi"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

var (
	// manualStep matches a command of the manual with its further lines, or a block with an answer.
	manualStep = regexp.MustCompile("(?m)^((?:curl|hearsay) .*(?:\n .*)*)|^```(jsonl?)\n([^`]*)```")
	manualWord = regexp.MustCompile(`'[^']*'|[^\s\\]+`)
	// varyingFields have other values in each run. So has a version that is a number.
	varyingFields = []string{"at", "observed_at", "expires_at", "since", "hash", "generation", "round_trip", "fence", "token"}
	shownToken    = regexp.MustCompile(`"token": ?\d+`)
)

var exchangesFile = flag.String("exchanges", "", "write the requests and answers of TestEachOperationOfTheAPI to this `file`, for .ci/step openapi-client")

// exchange is a request with its answer. The body of a stream grows.
type exchange struct {
	request  *http.Request
	sent     string
	response *http.Response
	body     output
	// isShown: the page shows the answer, so it may be an error.
	isShown bool
}

// manualRun sends requests to agents, and checks them against the OpenAPI file.
type manualRun struct {
	t         *testing.T
	api       *openapi.Document
	client    *http.Client
	exchanges []*exchange
	// token is the field in the last answer that had one.
	token string
}

func TestManualOfTheAPI(t *testing.T) {
	testenv.Long(t)
	examples, _, _ := strings.Cut(manual.ReadFile(t, "docs/agent/http-api.md"), "\n## Access")
	for _, page := range []string{"locks.md", "key-value.md"} {
		_, section, ok := strings.Cut(manual.ReadFile(t, "docs/agent/"+page), "## Use the HTTP API")
		if !ok {
			t.Fatalf("%s has no section about the HTTP API", page)
		}
		section, _, _ = strings.Cut(section, "\n## ")
		examples += section
	}
	runExamples(t, examples, (*manualRun).checkAnswers)
}

func TestEachOperationOfTheAPI(t *testing.T) {
	testenv.Long(t)
	runExamples(t, manual.ReadFile(t, "cmd/hearsay/testdata/api.requests"), func(m *manualRun) {
		for _, variant := range []string{"members", "metadata", "status?member=n1", "kv?prefix=s", "owners?placement=jobs&key="} {
			m.curl([]string{"http://127.0.0.1:8001/v1/" + variant})
		}
		m.checkAnswers()
		m.checkEachOperationSucceeded()
		if *exchangesFile != "" {
			m.save(*exchangesFile)
		}
	})
}

// runExamples runs the commands in a text in their order, and then calls finish while the agents still run. Each request and
// each answer that the text shows must fit admin/openapi.yaml.
func runExamples(t *testing.T, examples string, finish func(*manualRun)) {
	if _, err := exec.LookPath("cat"); err != nil {
		testenv.Unavailable(t, "the handler in the manual needs cat: %v", err)
	}
	api, err := openapi.Read("../../admin/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	inBubble(t, func(t *testing.T, h host) {
		m := &manualRun{t: t, api: api, client: &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}}
		for _, step := range manualStep.FindAllStringSubmatch(strings.ReplaceAll(examples, "\r", ""), -1) {
			var args []string
			for _, word := range manualWord.FindAllString(step[1], -1) {
				args = append(args, strings.Trim(word, "'"))
			}
			switch {
			case len(args) == 0:
				m.compare(step[3], step[2] == "jsonl")
				continue
			case args[0] == "hearsay":
				h.begin(t, args[1:]...).await(t, "agent joined")
			case strings.HasSuffix(step[1], "/v1/quorum/free"):
				token := abandonLock(t, h.clientOf(t, "tcp://127.0.0.1:8001"), "backup")
				m.token = `"token":` + strconv.FormatUint(token, 10)
				time.Sleep(strandedTime)
				m.curlLock(args[1:])
			case strings.Contains(step[1], "/v1/lock/"):
				m.curlLock(args[1:])
				continue // a lock runs out in seconds
			default:
				switch {
				case strings.HasSuffix(step[1], "/v1/fields"):
					startTypedService(t, h, besideAgents("web1"), controlFields).fill(t, 4, 3)
				case strings.HasSuffix(step[1], "/v1/maps/list"):
					startLinks[oldLink](t, h, besideAgents("web2"), 0)
				case strings.HasSuffix(step[1], "/v1/quorum/remove"):
					startAndKill(t, h, "n3")
				case strings.HasSuffix(step[1], "/v1/quorum/recover"):
					startAndKill(t, h, "n4", "n5", "n6")
				}
				m.curl(args[1:])
			}
			time.Sleep(5 * time.Second) // as a reader does
		}
		finish(m)
	})
}

// startAndKill leaves dead members that have votes.
func startAndKill(t *testing.T, h host, ids ...string) {
	var agents []*running
	for _, id := range ids {
		agents = append(agents, h.begin(t, "agent", "-id", id, "-admin", anyPort, "-listen", "127.0.0.1:0", "-join", "127.0.0.1:7946",
			"-expect", "2", "-set", "agent.quorum.ephemeral=true"))
	}
	time.Sleep(30 * time.Second)
	for _, a := range agents {
		a.kill(t)
	}
	time.Sleep(time.Minute)
}

// curlLock is curl with the real token in place of the page's.
func (m *manualRun) curlLock(args []string) {
	args[1] = shownToken.ReplaceAllString(args[1], m.token)
	m.curl(args)
	synctest.Wait()
	m.token = cmp.Or(shownToken.FindString(m.exchanges[len(m.exchanges)-1].body.String()), m.token)
}

// curl sends the request of a command line, whose last argument is the URL.
func (m *manualRun) curl(args []string) {
	method, body, contentType := http.MethodGet, "", "application/json"
	switch args[0] {
	case "--json":
		method, body = http.MethodPost, args[1]
	case "--data-binary":
		method, body, contentType = http.MethodPost, args[1], strings.TrimPrefix(args[3], "Content-Type: ")
	}
	request, err := http.NewRequestWithContext(m.t.Context(), method, args[len(args)-1], strings.NewReader(body))
	if err != nil {
		m.t.Fatal(err)
	}
	request.Header.Set("Content-Type", contentType)
	if err := m.api.CheckRequest(method, request.URL, []byte(body)); err != nil {
		m.t.Errorf("curl %s: %v", args, err)
	}
	response, err := m.client.Do(request)
	if err != nil {
		m.t.Fatal(err)
	}
	e := &exchange{request: request, sent: body, response: response}
	m.exchanges = append(m.exchanges, e)
	go func() {
		defer response.Body.Close()
		_, _ = io.Copy(&e.body, response.Body) // a stream ends with the test
	}()
}

// compare compares a block of the page with the last answer, or looks for its lines in the last stream.
func (m *manualRun) compare(block string, isStream bool) {
	for _, e := range slices.Backward(m.exchanges) {
		if isStream != (e.response.Header.Get("Content-Type") == "application/x-ndjson") {
			continue
		}
		e.isShown = true
		actual := m.decodeAll(e.body.String())
		for _, shown := range m.decodeAll(block) {
			text, _ := json.Marshal(shown)
			if m.check(e, string(text)); !slices.ContainsFunc(actual, func(value any) bool { return isAsShown(value, shown) }) {
				m.t.Errorf("%s: the page shows\n%s\nand the answer is\n%s", e.request.URL, text, &e.body)
			}
		}
		return
	}
	m.t.Errorf("no request precedes %s", block)
}

func (m *manualRun) decodeAll(text string) (values []any) {
	for decoder := json.NewDecoder(strings.NewReader(text)); decoder.More(); {
		var value any
		if err := decoder.Decode(&value); err != nil {
			m.t.Fatalf("%v in %s", err, text)
		}
		values = append(values, value)
	}
	return values
}

// isAsShown reports whether two JSON values are equal, except for the values of fields that vary.
func isAsShown(actual, shown any) bool {
	switch shown := shown.(type) {
	case []any:
		list, ok := actual.([]any)
		return ok && slices.EqualFunc(list, shown, isAsShown)
	case map[string]any:
		object, ok := actual.(map[string]any)
		for name, value := range shown {
			_, isNumber := value.(float64)
			_, isKey := shown["key"]
			found, has := object[name]
			ok = ok && has && (slices.Contains(varyingFields, name) || name == "version" && (isNumber || isKey) || isAsShown(found, value))
		}
		return ok && len(object) == len(shown)
	}
	return actual == shown
}

func (m *manualRun) check(e *exchange, body string) {
	if err := m.api.CheckAnswer(e.request.Method, e.request.URL, e.response.StatusCode, e.response.Header.Get("Content-Type"), []byte(body)); err != nil {
		m.t.Errorf("%s %s: %v", e.request.Method, e.request.URL, err)
	}
}

// checkAnswers checks that all answers fit the OpenAPI file, and that each error is shown.
func (m *manualRun) checkAnswers() {
	time.Sleep(time.Second)
	for _, e := range m.exchanges {
		if m.check(e, e.body.String()); e.response.StatusCode != http.StatusOK && !e.isShown {
			m.t.Errorf("%s: %s", e.request.URL, &e.body)
		}
	}
}

func (m *manualRun) checkEachOperationSucceeded() {
	missing := maps.Collect(m.api.Operations())
	for _, e := range m.exchanges {
		if e.response.StatusCode == http.StatusOK {
			delete(missing, e.request.Method+" "+e.request.URL.Path)
		}
	}
	for name := range missing {
		m.t.Errorf("no request for %s succeeds", name)
	}
}

// save writes all exchanges as JSON.
func (m *manualRun) save(file string) {
	var all []map[string]any
	for _, e := range m.exchanges {
		all = append(all, map[string]any{
			"method": e.request.Method, "path": e.request.URL.Path, "status": e.response.StatusCode,
			"request": map[string]string{"type": e.request.Header.Get("Content-Type"), "body": e.sent},
			"answer":  map[string]string{"type": e.response.Header.Get("Content-Type"), "body": e.body.String()},
		})
	}
	text, _ := json.Marshal(all)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// besideAgents returns the configuration of a service that joins the agents of the manual, which have the key of their user.
func besideAgents(id string) gossip.Config {
	return gossip.Config{NodeID: id, Cluster: "hearsay", Seeds: []string{"127.0.0.1:7946"}, Transport: udp.Config{Listen: loopback}}
}
