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

// The commands of docs/start/agent.md form a cluster on hosts with each kind of address. In the DNS, a
// host can have an address of each kind.
func TestCommandsOfQuickStart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, network := range []struct {
		name string
		nic  nic
	}{{"IPv4", lan4}, {"IPv6", lan6}, {"both", lanBoth}} {
		t.Run(network.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, 3, network.nic)
			r := recipeOfQuickStart(t, "udp")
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
		recipeOfQuickStart(t, transport)
	}
	lockRecipesOfManual(t)
	recipeOfPair(t)
	workloadOfUnit(t)
	workloadOfManifest(t, "kubernetes.yaml")
	workloadOfManifest(t, "kubernetes-sidecar.yaml")
	flagsOfKubernetes(t)
	filesOfMoveToTCP(t)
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
