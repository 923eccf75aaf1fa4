package deploytest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// previousRelease is the commit whose manifests the upgrade begins with.
const previousRelease = "42c61fe9"

// The headings of recipes.
const (
	deployAgents  = "Deploy the agents"
	deploySidecar = "Run an agent beside a service"
	upgrade       = "Upgrade the agents"
)

// The commands of docs/operate/kubernetes.md run against the real controllers. No container runs.
func TestRecipesOnAControlPlane(t *testing.T) {
	testenv.Long(t)
	if !*isIsolated {
		rerunIsolated(t)
		return
	}
	c := startControlPlane(t)
	t.Run("install", func(t *testing.T) { testInstall(t, c.newNamespace(t)) })
	t.Run("upgrade", func(t *testing.T) { testUpgrade(t, c.newNamespace(t)) })
}

func testInstall(t *testing.T, n *namespace) {
	needsHearsay := regexp.MustCompile(`(?m)^(hearsay keygen|kubectl exec) .*`)
	n.run("echo key >keys\n" + needsHearsay.ReplaceAllString(recipe(t, deployAgents), ""))
	n.run(recipe(t, deploySidecar))
	n.awaitReady("hearsay", "IMAGE", 3)
	n.awaitReady("web", "IMAGE", 2)

	poll(t, "the first eviction", func() bool { return n.evict("hearsay-1") == nil })
	err := n.evict("hearsay-2")
	if err == nil || !strings.Contains(err.Error(), "disruption budget") {
		t.Errorf("the eviction of a second voter gives %v", err)
	}
	n.awaitReady("hearsay", "IMAGE", 3)
	checkLostPodsReturn(t, n)
}

func testUpgrade(t *testing.T, n *namespace) {
	n.applyReleased(previousRelease, "kubernetes.yaml")
	n.applyReleased(previousRelease, "kubernetes-sidecar.yaml")
	n.awaitReady("hearsay", "old", 3)
	n.awaitReady("web", "old", 2)

	n.run(recipe(t, upgrade))
	checkUpgraded(t, n)
	n.run(recipe(t, deploySidecar))
	n.awaitReady("web", "IMAGE", 2)
	n.awaitReady("web", "old", 0)
	checkLostPodsReturn(t, n)
}

// checkUpgraded checks that the last script has replaced all pods, one at a time.
func checkUpgraded(t *testing.T, n *namespace) {
	t.Helper()
	upgraded := n.countReady("hearsay", "IMAGE")
	if upgraded != 3 || n.fewestReady != 2 {
		t.Fatalf("%d pods are upgraded, want 3; at least %d were ready, want 2", upgraded, n.fewestReady)
	}
}

// checkLostPodsReturn checks that each pod returns with its volume, although no other is ready.
func checkLostPodsReturn(t *testing.T, n *namespace) {
	t.Helper()
	const agents = "labelSelector=app=hearsay"
	for _, name := range []string{"hearsay-2", "hearsay-1", "hearsay-0"} {
		n.deletePod(name)
		poll(t, "the return of "+name, func() bool { return len(n.pods(agents)) == 3 })
	}
	for _, pod := range n.pods(agents) {
		isOwnClaim := func(v core.Volume) bool {
			return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == "data-"+pod.Name
		}
		if !slices.ContainsFunc(pod.Spec.Volumes, isOwnClaim) {
			t.Errorf("%s lacks its volume", pod.Name)
		}
	}
	n.awaitReady("hearsay", "IMAGE", 3)
}

// recipe returns the first shell block under a heading of the page about Kubernetes.
func recipe(t *testing.T, heading string) string {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "../docs/operate/kubernetes.md"), "\n## "+heading+"\n")
	_, block, _ := strings.Cut(section, "```sh\n")
	script, _, found := strings.Cut(block, "```")
	if !found {
		t.Fatalf("the manual has no commands under %q", heading)
	}
	return script
}
