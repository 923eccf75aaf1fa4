package machines

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/process"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	shards = 512
	// servicePort is what the first agent publishes. Nothing connects to it.
	servicePort = 8080
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// machine has the command hearsay for a processor. emulator is empty if the host runs it.
type machine struct{ arch, emulator, program string }

func build(t *testing.T, arch, emulator string) machine {
	if _, err := exec.LookPath(emulator); emulator != "" && err != nil {
		testenv.Unavailable(t, "%s is missing; on Debian and Ubuntu, run: apt-get install qemu-user", emulator)
	}
	m := machine{arch, emulator, filepath.Join(t.TempDir(), "hearsay")}
	t.Setenv("GOARCH", arch)
	must(t, process.Build("../../..", m.program, "-ldflags=-s -w", "./cmd/hearsay"))
	return m
}

// agent is an agent on a machine. The command of the same machine operates it.
type agent struct {
	machine
	id, folder string
	// dns and address are those of its DNS server and its node.
	dns, address string
	client       *admin.Client
}

func (a *agent) adminAddress() string { return "unix://" + filepath.Join(a.folder, a.id+".sock") }

func (a *agent) command(args ...string) *exec.Cmd {
	command := exec.Command(a.program, args...)
	if a.emulator != "" {
		command = exec.Command(a.emulator, command.Args...)
	}
	command.Dir, command.Env = a.folder, append(os.Environ(), "HEARSAY_ADMIN="+a.adminAddress())
	return command
}

// run returns the output of a command, which must succeed.
func (a *agent) run(t *testing.T, args ...string) string {
	t.Helper()
	var output strings.Builder
	command := a.command(args...)
	command.Stdout = &output
	must(t, process.StartIn(t, args[0]+" of "+a.id, command).AwaitEnd(t))
	return strings.TrimSpace(output.String())
}

// operate is run for a command that asks the agent, with time for a slow machine.
func (a *agent) operate(t *testing.T, args ...string) string {
	t.Helper()
	return a.run(t, append(args, "-timeout", testenv.Hung.String())...)
}

func (a *agent) start(t *testing.T, network string, settings ...string) {
	settings = append(settings, "cluster=machines", "probe_interval=2s", "pause_tolerance=100s", "transport="+network, network+".listen=127.0.0.1:0")
	if network == "udp" {
		settings = append(settings, "udp.key_file=keys")
	} else {
		a.run(t, "cert", "node", "-cluster", "machines", "-dir", "certs", "-id", a.id)
		settings = append(settings, network+".ca_file=certs/ca.pem", network+".cert_file=certs/{node_id}.pem", network+".key_file=certs/{node_id}.key")
	}
	args := []string{
		"agent", "-id", a.id, "-data-dir", a.id, "-kv", "-dns", "127.0.0.1:0", "-handle", "echo=cat", "-expect", "3",
		"-placement", fmt.Sprint("name=jobs,copies=3,shards=", shards),
	}
	for _, setting := range settings {
		args = append(args, "-set", setting)
	}
	line := process.StartIn(t, a.id, a.command(args...)).Await(t, `DNS server.* address=\S+`)
	_, a.dns, _ = strings.Cut(line, "address=")

	var err error
	a.client, err = admin.NewClient(a.adminAddress())
	must(t, err)
	t.Cleanup(a.client.Close)
	status, err := a.client.Status(testenv.Context(t))
	must(t, err)
	a.address = status.Node.Addresses[network].String()
}

// cluster has an agent on each machine.
type cluster []*agent

func startCluster(t *testing.T, network string, machines []machine) (c cluster) {
	folder, err := os.MkdirTemp("", "hearsay") // the path of a socket must be short
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	for _, m := range machines {
		c = append(c, &agent{machine: m, id: "on-" + m.arch, folder: folder})
	}
	c[0].run(t, "keygen", "-file", "keys")
	c[0].run(t, "cert", "ca", "-cluster", "machines", "-dir", "certs")
	for i, a := range c {
		a.start(t, network, "seeds="+c[0].address, fmt.Sprint("services=http=", servicePort+i))
	}
	return c
}
