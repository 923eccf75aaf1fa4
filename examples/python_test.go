package examples_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	chatv1 "github.com/hearsay-gossip/hearsay/examples/calls/gen/chat/v1"
	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	kvv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/kv/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// The first agent and the first service of python/README.md run beside a Go member.
func TestPythonServiceBesideAGoMember(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		testenv.Unavailable(t, "the example needs python3: %v", err)
	}
	agent := build(t, "../cmd/hearsay")
	for _, network := range []string{"udp", "quic"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			opener, flags := transportsOf(t, network)
			node, shards := startGoMember(t, opener)
			port := process.ReservePort(t)
			// A machine that stalls must not make the check fail.
			changes := strings.NewReplacer("8081", port, "8001", process.ReservePort(t), "ttl:5s", "ttl:10m", "data/py1", t.TempDir())
			runBeside(t, agent, append(readmeArguments(t, "hearsay", changes), append(flags,
				"-join", node.LocalAddr().String(), "-set", "cluster=chat", "-set", "pause_tolerance="+processes.NoDeaths.String())...))
			service := runBeside(t, "python3", readmeArguments(t, "python3", changes))

			testenv.Eventually(t, "what the service publishes", func() bool {
				m, _ := node.View().Get("py1")
				address, _ := m.Service("http")
				metadata, ok := node.Metadata().Of("py1")
				return ok && metadata.Labels["language"] == "python" && m.Health == hearsay.HealthHealthy && address.String() == "127.0.0.1:"+port
			})
			for want := uint32(1); want <= 2; want++ {
				if count, err := chatv1.ChatCountVisit.Call(testenv.Context(t), node, "py1", &chatv1.User{Name: "zoë"}); err != nil || count.Value != want {
					t.Fatalf("Go calls Python: %v, %v", count, err)
				}
			}

			testenv.Eventually(t, "two owners", func() bool { return len(shards.Table().Members()) == 2 })
			user := "a"
			for shards.Owner([]byte(user)) != node.ID() {
				user += "a"
			}
			awaitAnswer(t, http.MethodPost, port, "/visits/"+user, fmt.Sprintf(`{"counted_by": "go", "visits": %d}`, 1000+len(user)))

			if err := node.Metadata().Update(func(m *hearsay.Metadata) { m.Labels = map[string]string{"language": "go"} }); err != nil {
				t.Fatal(err)
			}
			awaitAnswer(t, http.MethodGet, port, "/", `{"motto": "hello", "members": {"go": {"language": "go"}, "py1": {"language": "python"}}}`)
			terminate(t, service)
			testenv.Eventually(t, "the drain", func() bool {
				m, _ := node.View().Get("py1")
				return m.Health == hearsay.HealthUnhealthy
			})
			runBeside(t, "python3", readmeArguments(t, "python3", changes))
			awaitAnswer(t, http.MethodGet, port, "/", `{"motto": "hello", "members": {"go": {"language": "go"}, "py1": {"language": "python"}}}`)
			if err := node.Leave(testenv.Context(t)); err != nil {
				t.Fatal(err)
			}
			awaitAnswer(t, http.MethodGet, port, "/", `{"motto": "hello", "members": {"py1": {"language": "python"}}}`)
		})
	}
	t.Run("without contact", func(t *testing.T) {
		t.Parallel()
		testPythonWithoutContact(t, agent)
	})
}

// The seed is silent at first. Then it answers, and then it ignores the agent.
func testPythonWithoutContact(t *testing.T, agent string) {
	seed, port := silentSeed(t), process.ReservePort(t)
	changes := strings.NewReplacer("8081", port, "8001", process.ReservePort(t), "ttl:5s", "ttl:10m", "data/py1", t.TempDir(), "examples/python", "python")
	runBeside(t, agent, append(readmeArguments(t, "hearsay", changes), "-listen", "127.0.0.1:0", "-join", seed.LocalAddr().String(), "-set", "cluster=chat"))
	service := start(t, "python3", readmeArguments(t, "python3", changes)...)
	service.Await(t, `agent: .*`+seed.LocalAddr().String())
	awaitAnswer(t, http.MethodGet, port, "/", `{"error": "the agent has not found its cluster yet: try again"}`)
	node, _ := startGoMember(t, udp.Config{Conn: seed})
	const known = `{"motto": "hello", "members": {"go": {}, "py1": {"language": "python"}}`
	awaitAnswer(t, http.MethodGet, port, "/", known+`}`)
	if err := node.Quarantine(hearsay.QuarantineTarget{ID: "py1"}, time.Hour); err != nil {
		t.Fatal(err)
	}
	awaitAnswer(t, http.MethodGet, port, "/", known+`, "freshness": "stale"}`)
}

// transportsOf returns the transport of the Go member, and the flags for that of the agent.
func transportsOf(t *testing.T, network string) (transport.Opener, []string) {
	anyPort := netip.MustParseAddrPort("127.0.0.1:0")
	if network == "udp" {
		return udp.Config{Listen: anyPort}, []string{"-listen", anyPort.String()}
	}
	dir := t.TempDir()
	ca, err := devca.New("chat", devca.Options{})
	if err == nil {
		err = ca.Write(dir, false)
	}
	if err != nil {
		t.Fatal(err)
	}
	issue := func(id string) quic.Config {
		own, err := ca.Issue(id, devca.Options{})
		if err == nil {
			err = own.Write(dir, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		return quic.Config{Listen: anyPort, CertFile: own.CertFile(dir), KeyFile: own.KeyFile(dir), CAFile: ca.Pair.CertFile(dir)}
	}
	q := issue("py1")
	return issue("go"), []string{"-set", "transport=quic", "-set", "quic.listen=" + anyPort.String(),
		"-set", "quic.cert_file=" + q.CertFile, "-set", "quic.key_file=" + q.KeyFile, "-set", "quic.ca_file=" + q.CAFile}
}

// startGoMember starts a member that has set the motto. Its count of visits depends on the request.
func startGoMember(t *testing.T, opener transport.Opener) (*hearsay.Node, *placement.Shards) {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	node, err := hearsay.Start(t.Context(), hearsay.Config{NodeID: "go", Cluster: "chat", Transport: opener, PauseTolerance: processes.NoDeaths})
	check(err)
	t.Cleanup(func() { _ = node.Close() })
	check(chatv1.ChatCountVisit.Handle(node, func(_ context.Context, user *chatv1.User) (*chatv1.Count, error) {
		return &chatv1.Count{Value: uint32(1000 + len(user.Name))}, nil
	}))
	store, err := clusterstate.Open(node, clusterstate.Config{})
	check(err)
	testenv.Eventually(t, "the cluster state", store.IsLoaded)
	check(kvv1.NewKVState(store).Values.Set("motto", &kvv1.Value{Data: []byte("hello")}))
	shards, err := placement.Start(node, placement.Config{Shards: 64})
	check(err)
	return node, shards
}

// readmeArguments returns the arguments of the first command of a program in python/README.md.
func readmeArguments(t *testing.T, program string, changes *strings.Replacer) []string {
	page, err := os.ReadFile("python/README.md")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^` + program + ` .*(\n .*)*`).Find(page)
	return strings.Fields(changes.Replace(strings.ReplaceAll(string(command), `\`, "")))[1:]
}

// runBeside runs a program at the root of the repository, until the test ends.
func runBeside(t *testing.T, program string, arguments []string) *process.Process {
	command := exec.Command(program, arguments...)
	command.Dir = ".."
	return process.StartIn(t, filepath.Base(program), command)
}

// awaitAnswer repeats a request to the service until it has an answer.
func awaitAnswer(t *testing.T, method, port, path, want string) {
	t.Helper()
	last := ""
	testenv.Eventually(t, want, func() bool {
		request, err := http.NewRequestWithContext(t.Context(), method, "http://127.0.0.1:"+port+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := (&http.Client{Timeout: testenv.Hung}).Do(request)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return false // the service is starting
		}
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); string(body) != last {
			last = string(body)
			t.Logf("%s %s: %s", method, path, last)
		}
		return last == want+"\n"
	})
}
