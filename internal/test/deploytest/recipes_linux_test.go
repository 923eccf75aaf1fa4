package deploytest

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

const (
	release03 = "d4a7459"
	release04 = "dc14fa6a"

	// The headings of recipes.
	deployAgents  = "Deploy the agents"
	deploySidecar = "Run an agent beside a service"
	upgrade       = "Upgrade the agents"
	addVolumes    = "Upgrade a StatefulSet without volumes"
)

// The commands of docs/operate/kubernetes.md run against the real controllers. No container runs.
func TestRecipesOnAControlPlane(t *testing.T) {
	testenv.Long(t)
	if !*isIsolated {
		rerunIsolated(t)
		return
	}
	c := startControlPlane(t)
	for name, test := range map[string]func(*testing.T, *namespace){
		"install":                  testInstall,
		"from 0.3":                 testUpgradeFrom03,
		"from 0.3 with a lost pod": testUpgradeFrom03WithALostPod,
		"from 0.3 to a bad image":  testUpgradeFrom03ToABadImage,
		"from 0.4":                 testUpgradeFrom04,
	} {
		t.Run(name, func(t *testing.T) { test(t, c.newNamespace(t)) })
	}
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

func testUpgradeFrom03(t *testing.T, n *namespace) {
	installReleased(n, release03)
	n.run(recipe(t, addVolumes))
	checkUpgraded(t, n)
	checkLostPodsReturn(t, n)
}

// The pod is lost while no StatefulSet exists.
func testUpgradeFrom03WithALostPod(t *testing.T, n *namespace) {
	installReleased(n, release03)
	n.run(strings.Replace(recipe(t, addVolumes), "sed ", "kubectl delete pod hearsay-2; sed ", 1))
	if n.fewestReady == 0 || n.countReady("hearsay", "IMAGE") != 3 {
		t.Error("the upgrade is incomplete, or has deleted the last ready pod")
	}
}

// The recipe stops at the first pod, and can be repeated with another image.
func testUpgradeFrom03ToABadImage(t *testing.T, n *namespace) {
	installReleased(n, release03)
	output, err := n.try(strings.NewReplacer("IMAGE", brokenImage, "Ready --timeout=10m", "Ready --timeout=1s").Replace(recipe(t, addVolumes)))
	if err == nil || n.countReady("hearsay", "old") != 2 {
		t.Fatalf("want a failure that leaves two old pods: %v\n%s", err, output)
	}
	n.run(recipe(t, addVolumes))
	checkUpgraded(t, n)
}

func testUpgradeFrom04(t *testing.T, n *namespace) {
	n.setPodSecurity("baseline") // the sidecar's manifest of that release meets no more
	installReleased(n, release04)
	n.applyReleased(release04, "kubernetes-sidecar.yaml")
	n.awaitReady("web", "old", 2)
	n.setPodSecurity("restricted")

	n.run(recipe(t, upgrade))
	checkUpgraded(t, n)
	n.run(recipe(t, deploySidecar))
	n.awaitReady("web", "IMAGE", 2)
	n.awaitReady("web", "old", 0)
	checkLostPodsReturn(t, n)
}

func installReleased(n *namespace, commit string) {
	n.applyReleased(commit, "kubernetes.yaml")
	n.awaitReady("hearsay", "old", 3)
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

// recipe returns the first shell block under a heading of the pages about Kubernetes.
func recipe(t *testing.T, heading string) string {
	t.Helper()
	pages := read(t, "../docs/operate/kubernetes.md") + read(t, "../docs/operate/older-releases.md")
	_, section, _ := strings.Cut(pages, "\n## "+heading+"\n")
	_, block, _ := strings.Cut(section, "```sh\n")
	script, _, found := strings.Cut(block, "```")
	if !found {
		t.Fatalf("the manual has no commands under %q", heading)
	}
	return script
}
