package processes

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/tcp"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// variable is an environment variable of the members.
const variable = "EXAMPLE_MEMBER"

// NoDeaths is the greatest pause tolerance. With it, a machine that stalls causes no death.
const NoDeaths = 100 * time.Second

// Run is TestMain of an example. It calls program instead of the tests in the processes of the members.
func Run(m *testing.M, program func()) {
	if os.Getenv(variable) != "" {
		program()
		return
	}
	os.Exit(m.Run())
}

// Cluster is a cluster of processes, and of a node in the test.
type Cluster struct {
	t          *testing.T
	name, path string
	transport  string
	// With QUIC and TCP, ca issues the certificates of all nodes to the folder certs.
	ca    *devca.Authority
	certs string
	// Flags returns further flags of a member. It may be nil.
	Flags func(id string) []string
	// Node is the seed. It finds the members, like a load balancer.
	Node *hearsay.Node
	// Members has the running processes. Their node IDs are the name of the cluster and their index.
	Members []*process.Process
}

// New returns a cluster for three members, and starts none. name is the name of the cluster, and of its configuration file without
// ".yaml". A member is ready when it answers a GET of path with status 200. transport is "udp", "quic" or "tcp". The test runs in
// parallel with others, because it mostly waits.
func New(t *testing.T, name, path, transport string) *Cluster {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows cannot interrupt a process")
	}
	t.Parallel()
	c := &Cluster{t: t, name: name, path: path, transport: transport, Members: make([]*process.Process, 3)}
	if transport != "udp" {
		var err error
		if c.ca, err = devca.New(name, devca.Options{}); err != nil {
			t.Fatal(err)
		}
		c.certs = t.TempDir()
		if err := c.ca.Write(c.certs, false); err != nil {
			t.Fatal(err)
		}
	}
	c.Node = c.startNode(hearsay.Config{NodeID: "client"})
	return c
}

var anyPort = netip.MustParseAddrPort("127.0.0.1:0")

// quicConfig writes a new certificate for a node, and returns its transport.
func (c *Cluster) quicConfig(id string) quic.Config {
	own, err := c.ca.Issue(id, devca.Options{})
	if err == nil {
		err = own.Write(c.certs, true)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return quic.Config{Listen: anyPort, CertFile: own.CertFile(c.certs), KeyFile: own.KeyFile(c.certs), CAFile: c.ca.Pair.CertFile(c.certs)}
}

func (c *Cluster) id(i int) string { return fmt.Sprint(c.name, "-", i) }

// startNode starts a node in the test.
func (c *Cluster) startNode(cfg hearsay.Config) *hearsay.Node {
	cfg.Cluster, cfg.PauseTolerance = c.name, NoDeaths
	switch c.transport {
	case "udp":
		cfg.Transport = udp.Config{Listen: anyPort}
	case "tcp":
		q := c.quicConfig(cfg.NodeID)
		cfg.Transport = tcp.Config{Listen: anyPort, CertFile: q.CertFile, KeyFile: q.KeyFile, CAFile: q.CAFile}
	case "quic":
		cfg.Transport = c.quicConfig(cfg.NodeID)
	}
	node, err := hearsay.Start(c.t.Context(), cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { node.Close() })
	return node
}

// StartAll starts all members at once, and waits until they are ready.
func (c *Cluster) StartAll() {
	c.t.Helper()
	for i := range c.Members {
		c.launch(i)
	}
	for i := range c.Members {
		c.awaitReady(i)
	}
}

func (c *Cluster) launch(i int) {
	c.t.Helper()
	id := c.id(i)
	args := []string{"-config", c.name + ".yaml", "-admin", "tcp://" + anyPort.String()} // a killed member would leave its socket behind
	if c.Flags != nil {
		args = append(args, c.Flags(id)...)
	}
	args = append(args, "node_id="+id, "pause_tolerance="+NoDeaths.String(),
		"seeds="+c.Node.LocalAddr().String(), "udp.listen="+anyPort.String(), "services=http=127.0.0.1:"+process.ReservePort(c.t))
	if c.ca != nil {
		q := c.quicConfig(id) // TCP inherits these settings
		args = append(args, "transport="+c.transport, "quic.listen="+q.Listen.String(), "quic.cert_file="+q.CertFile, "quic.key_file="+q.KeyFile, "quic.ca_file="+q.CAFile)
	}
	c.Members[i] = process.StartIn(c.t, id, process.Self(variable+"=1", args...))
}

func (c *Cluster) awaitReady(i int) {
	c.t.Helper()
	id := c.id(i)
	testenv.Eventually(c.t, "the start of "+id, func() bool { return strings.HasPrefix(c.Request(http.MethodGet, id, c.path, ""), "200 ") })
}

// Request sends a request to a member, and returns the status and the body.
func (c *Cluster) Request(method, member, path, body string) string {
	m, _ := c.Node.View().Get(member)
	address, ok := m.Service("http")
	if !ok {
		return "unknown member"
	}
	request, err := http.NewRequest(method, fmt.Sprintf("http://%v%s", address, path), strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	response, err := (&http.Client{Timeout: testenv.Hung}).Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	result, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(result))
}
