package hosts

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// The commands of README.md form a cluster on hosts with each kind of address. In the DNS, a
// host can have an address of each kind.
func TestCommandsOfREADME(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, network := range []struct {
		name string
		nic  nic
	}{{"IPv4", lan4}, {"IPv6", lan6}, {"both", lanBoth}} {
		t.Run(network.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, 3, network.nic)
			r := recipeOfREADME(t, "udp")
			r.install(l)
			var all []*agent
			for _, h := range l.hosts {
				all = append(all, h.start(asUser(r.command(h))...))
			}
			agentsStayUp(t, all...)
			for _, a := range all {
				wantAddress(t, a, all...)
				wantNoStatusSince(t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
			}
		})
	}
}

// The service of systemd with the configuration in docs/operate/systemd.md forms a cluster. The first
// host has Debian's /etc/hosts and is its own seed.
func TestServiceOfSystemd(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	l := newLab(t, 3, lan4)
	l.hosts[0].name = "seed-1.example.com"
	s := serviceOfSystemd(t)
	l.hosts[0].run("hearsay keygen -file keys")
	l.copyKeys("etc/hearsay/keys")
	var all []*agent
	for _, h := range l.hosts {
		h.write("etc/hearsay/node.yaml", s.config, 0o644)
		h.addUser(s.user, "etc/hearsay/keys", s.folders...)
		all = append(all, h.start(append([]string{"setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "--no-new-privs"}, strings.Fields(s.command)...)...))
	}
	agentsStayUp(t, all...)
	for _, a := range all {
		wantAddress(t, a, all...)
		wantNoStatusSince(t, a, 0, hearsay.StatusDead, hearsay.StatusSuspect)
	}
}

// The arguments in deploy/kubernetes.yaml form a cluster of pods. The only seed is the name of
// the service, which has the addresses of all pods. They also return with their volumes after a loss of all.
func TestPodsOfKubernetes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, network := range map[string]nic{"IPv4": lan4, "IPv6": lan6, "both": lanBoth} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, 3, network)
			flags := flagsOfKubernetes(t)
			l.hosts[0].run("hearsay keygen -file keys")
			l.copyKeys("etc/hearsay/keys")
			var all []*agent
			for _, h := range l.hosts {
				h.ownNames = h.addresses
				l.service = append(l.service, h.addresses...)
				all = append(all, h.agent(flags))
			}
			agentsStayUp(t, all...)
			endAll(syscall.SIGKILL, all...)
			for i, h := range l.hosts {
				all[i] = h.agent(flags)
			}
			awaitCurrent(t, all...)
		})
	}
}

// A change of these files must not wait for a machine with namespaces to show that the tests above
// can no longer read them.
func TestDocumentedCommandsAreFound(t *testing.T) {
	for _, transport := range transports {
		recipeOfREADME(t, transport)
	}
	serviceOfSystemd(t)
	flagsOfKubernetes(t)
	filesOfMoveToTCP(t)
}

// service is what systemd needs to run an agent.
type service struct {
	command, config, user string
	folders               []string // the user owns them
}

func serviceOfSystemd(t *testing.T) service {
	t.Helper()
	setting := func(name string) string { return documented(t, "deploy/hearsay.service", name+`=(.*)`) }
	return service{
		command: setting("ExecStart"), user: setting("User"),
		config:  documented(t, "docs/operate/systemd.md", "(?s:```yaml\n(seeds.*?)```)"),
		folders: []string{"run/" + setting("RuntimeDirectory"), "var/lib/" + setting("StateDirectory")},
	}
}

// flagsOfKubernetes returns the flags of the agent in a pod.
func flagsOfKubernetes(t *testing.T) string {
	t.Helper()
	return strings.NewReplacer(",", " ", `"`, "").Replace(documented(t, "deploy/kubernetes.yaml", `args: \[agent, (.*)\]`))
}

// documented returns the part of a file of the repository that matches the first group of a
// regular expression.
func documented(t *testing.T, file, expression string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../..", file))
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(expression).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s does not match %s", file, expression)
	}
	return string(match[1])
}
