package deploytest

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"

	"github.com/hearsay-gossip/hearsay/internal/test/process"
)

// namespace is the Kubernetes namespace of one test. While its methods wait, they play the kubelet.
type namespace struct {
	t *testing.T
	// path is its prefix in the API.
	path string
	// dir and env are those of scripts.
	dir string
	env []string
	// fewestReady is the lowest number of ready pods in the StatefulSet during the last script.
	fewestReady int
}

// newNamespace returns a namespace that enforces the Pod Security level "restricted".
func (c controlPlane) newNamespace(t *testing.T) *namespace {
	name := path.Base(t.Name())
	n := &namespace{
		t: t, path: "/api/v1/namespaces/" + name, dir: t.TempDir(),
		env: []string{"PATH=" + os.Getenv("PATH"), "HOME=" + c.dir, "KUBECONFIG=" + c.kubeconfig(t, name)},
	}
	must(t, os.CopyFS(filepath.Join(n.dir, "deploy"), os.DirFS("../../../deploy")))
	must(t, request(http.MethodPost, "/api/v1/namespaces", fmt.Sprintf(`{"metadata": {"name": %q}}`, name), nil))
	const labels = `{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"}}}`
	must(t, request(http.MethodPatch, n.path, labels, nil))
	poll(t, "the service account", func() bool { return request(http.MethodGet, n.path+"/serviceaccounts/default", "", nil) == nil })
	t.Cleanup(n.logWarnings)
	return n
}

// logWarnings shows why the controllers have not done what a failed test expected.
func (n *namespace) logWarnings() {
	if !n.t.Failed() {
		return
	}
	var events core.EventList
	must(n.t, request(http.MethodGet, n.path+"/events?fieldSelector=type=Warning", "", &events))
	for _, event := range events.Items {
		n.t.Logf("%s: %.300s", event.Reason, event.Message)
	}
}

// try runs a script as if it were pasted into a shell.
func (n *namespace) try(script string) (output string, err error) {
	n.t.Helper()
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env = n.dir, n.env
	log, err := os.Create(filepath.Join(n.dir, "output")) // a hung kubectl would keep a pipe open
	must(n.t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	n.fewestReady = n.countReady("hearsay", "")
	shell := process.StartIn(n.t, "sh", cmd)
	poll(n.t, script, func() bool {
		n.startPods()
		return shell.HasEnded()
	})
	content, err := os.ReadFile(log.Name())
	must(n.t, err)
	return string(content), shell.Wait()
}

// run is try for a script whose commands must all succeed without a warning.
func (n *namespace) run(script string) {
	n.t.Helper()
	output, err := n.try("set -e\n" + script)
	if err != nil || strings.Contains(output, "Warning:") {
		n.t.Fatalf("%s\n%v\n%s", script, err, output)
	}
}

// applyReleased applies a manifest of a release, with the image "old".
func (n *namespace) applyReleased(commit, name string) {
	n.t.Helper()
	manifest, err := exec.Command("git", "show", commit+":deploy/"+name).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%sthe test needs the history of git: run git fetch --unshallow", manifest)
	}
	must(n.t, os.WriteFile(filepath.Join(n.dir, "released.yaml"), manifest, 0o600))
	n.run("sed 's|ghcr.io/.*:VERSION|old|' released.yaml | kubectl apply -f -")
}

func (n *namespace) pods(selector string) []core.Pod {
	var list core.PodList
	must(n.t, request(http.MethodGet, n.path+"/pods?"+selector, "", &list))
	return list.Items
}

// startPods reports new pods as ready. The date in the past satisfies minReadySeconds.
func (n *namespace) startPods() {
	const ready = `{"status": {"phase": "Running",
		"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}]}}`
	for _, pod := range n.pods("fieldSelector=status.phase=Pending") {
		n.fewestReady = min(n.fewestReady, n.countReady("hearsay", ""))
		must(n.t, request(http.MethodPatch, n.path+"/pods/"+pod.Name+"/status", ready, nil))
	}
}

// countReady counts the ready pods of an app that have an image, or any for "".
func (n *namespace) countReady(app, image string) (count int) {
	for _, pod := range n.pods("fieldSelector=status.phase=Running&labelSelector=app=" + app) {
		if image == "" || hasImage(pod, image) {
			count++
		}
	}
	return count
}

func (n *namespace) awaitReady(app, image string, count int) {
	n.t.Helper()
	poll(n.t, fmt.Sprintf("%d pods of %s with the image %s", count, app, image), func() bool {
		n.startPods()
		return n.countReady(app, image) == count
	})
}

func (n *namespace) deletePod(name string) {
	must(n.t, request(http.MethodDelete, n.path+"/pods/"+name, "", nil))
}

func (n *namespace) evict(name string) error {
	const eviction = `{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`
	return request(http.MethodPost, n.path+"/pods/"+name+"/eviction", fmt.Sprintf(eviction, name), nil)
}

func hasImage(pod core.Pod, image string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c core.Container) bool { return c.Image == image })
}
