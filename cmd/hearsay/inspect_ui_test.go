package main

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
)

var pageForm = regexp.MustCompile(`http://[\d.:]+/\w+/`)

// servedPage runs a command until the test ends, and returns the URL that it prints.
func (h host) servedPage(t *testing.T, args ...string) string {
	t.Helper()
	r := h.begin(t, args...)
	t.Cleanup(func() {
		r.signal(syscall.SIGTERM)
		r.requireEnd(t, exitDone)
	})
	return pageForm.FindString(r.await(t, pageForm.String()))
}

// pageOf returns the link to the page that an agent serves.
func (h host) pageOf(t *testing.T, agent agentUnderTest) string {
	t.Helper()
	return pageForm.FindString(h.mustRun(t, "ui", "-admin", agent.address))
}

// awaitFrame reads the frames of a page until one fulfils a condition.
func awaitFrame(t *testing.T, url string, isWanted func(*frame.Frame) bool) {
	t.Helper()
	request, err := http.NewRequestWithContext(testenv.Context(t), http.MethodGet, url+"frames", nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := testnode.Client(t).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		data, isData := strings.CutPrefix(lines.Text(), "data: ")
		var f frame.Frame
		if isData && json.Unmarshal([]byte(data), &f) == nil && isWanted(&f) {
			return
		}
	}
	t.Fatal("no such frame:", lines.Err())
}

// statusOf returns the status of a member in a frame.
func statusOf(f *frame.Frame, id string) hearsay.Status {
	for _, m := range f.Members {
		if m.ID == id {
			return m.Status
		}
	}
	return hearsay.StatusUnknown
}

func TestPageOfAgent(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		address := "tcp://127.0.0.1:7946"
		agentPage := h.pageOf(t, awaitAgent(t, h.begin(t,
			"agent", "-id", "a", "-listen", "127.0.0.1:0", "-admin", address, "-web", "127.0.0.1:0", "-log", "json")))
		isUp := func(f *frame.Frame) bool {
			return f.Self == "a" && f.Cluster == "hearsay" && statusOf(f, "a") == hearsay.StatusUp
		}
		awaitFrame(t, agentPage, isUp)
		awaitFrame(t, h.servedPage(t, "ui", "-admin", address, "-web", "127.0.0.1:0"), isUp)

		// A foreign name that resolves to this host (DNS rebinding).
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, agentPage, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = "example.com"
		answer, err := testnode.Client(t).Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusMisdirectedRequest {
			t.Errorf("a request for another host: %s", answer.Status)
		}
	})
}

func TestEveryPathOfEveryPageNeedsItsSecret(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		const readOnly = "tcp://127.0.0.1:7001"
		a := h.startKV(t, "a", "-web", pageAddress, "-read-only", readOnly, "-set", "agent.log_level=debug")
		own := h.pageOf(t, a)
		links := []string{
			own,
			h.servedPage(t, "ui", "-admin", a.address, "-edit"),
			h.servedPage(t, "ui", "-config", rarelyProbingObserver(t, a), "-web", "127.0.0.1:0"),
			h.servedPage(t, "dev", "-nodes", "1", "-transport", "memory", "-web", "127.0.0.1:0", "-admin", anyPort),
		}
		client := testnode.Client(t)
		for i, link := range links {
			requireStatus(t, client, link, http.StatusOK)
			requireStatus(t, client, strings.TrimSuffix(link, "/"), http.StatusOK)
			secret, otherSecret := path.Base(link), path.Base(links[(i+1)%len(links)])
			server := strings.TrimSuffix(link, secret+"/")
			for _, prefix := range []string{"", "/", otherSecret + "/", secret[:len(secret)-1] + "/", secret + "A/"} {
				for _, route := range []string{"", "frames", "act", "state/", "state/fields", "state/keys", "state/change"} {
					requireStatus(t, client, server+prefix+route, http.StatusForbidden)
				}
			}
		}
		h.mustRun(t, "reload", "-admin", a.address)
		if again := h.pageOf(t, a); again != own {
			t.Errorf("after a reload, the link is %q instead of %q", again, own)
		}
		if link := h.WebLink(readOnly); link != "" {
			t.Errorf("the read-only address gives the link %s", link)
		}
		if strings.Contains(a.printed.String(), path.Base(own)) {
			t.Error("the log has the secret")
		}
	})
}

func TestPageOfObserver(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		node := cluster(t, plain, "a")[0]
		file := filepath.Join(t.TempDir(), "node.yaml")
		text := "cluster: " + node.Cluster() + "\nnode_id: b\nudp: {listen: '127.0.0.1:0', insecure: true}\nseeds: ['" + node.LocalAddr().String() + "']\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		url := h.servedPage(t, "ui", "-config", file, "-web", "127.0.0.1:0")
		awaitFrame(t, url, func(f *frame.Frame) bool { return len(f.Members) == 1 && statusOf(f, "a") == hearsay.StatusUp })
	})
}
