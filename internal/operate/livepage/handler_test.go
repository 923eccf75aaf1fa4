package livepage

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/status"
)

// request returns the answer of a handler to a request with a header.
func request(t *testing.T, h http.Handler, method, path, body string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequest(method, "http://127.0.0.1:9747"+path, strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// handlerFor returns the page for a source whose samples lack a view. They get that of the members a and b.
func handlerFor(t *testing.T, source Source) http.Handler {
	c := newScriptedCluster(t)
	return Handler(func(ctx context.Context) (frame.Sample, error) {
		sample, err := source(ctx)
		sample.Views = []*hearsay.View{c.view}
		return sample, err
	}, c)
}

func TestPageUsesNoOtherHost(t *testing.T) {
	h := Handler(nil, nil)
	files, err := fs.Glob(assets, "assets/*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, path := range files {
		path = strings.TrimSuffix(strings.TrimPrefix(path, "assets"), "index.html")
		w := request(t, h, http.MethodGet, path, "")
		if w.Code != http.StatusOK {
			t.Errorf("%s: %d", path, w.Code)
		}
		if policy := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'; script-src 'self'; ") {
			t.Errorf("%s has the policy %q", path, policy)
		}
		text := strings.ReplaceAll(w.Body.String(), "http://www.w3.org/2000/svg", "") // a name, and no address
		if found := regexp.MustCompile(`(https?:)?//\w+\.\w+`).FindString(text); found != "" {
			t.Errorf("%s uses %s", path, found)
		}
	}
}

func TestForeignPagesAreRefused(t *testing.T) {
	h := WithActions(Handler(nil, nil), func(string) error { return nil })
	for _, test := range []struct {
		name   string
		header []string
		want   int
	}{
		{"no header", nil, http.StatusOK},
		{"same origin", []string{"Origin", "http://127.0.0.1:9747", "Sec-Fetch-Site", "same-origin"}, http.StatusOK},
		{"link on another page", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate"}, http.StatusOK},
		{"request of another page", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "no-cors"}, http.StatusForbidden},
		{"another port", []string{"Sec-Fetch-Site", "same-site"}, http.StatusForbidden},
		{"another origin", []string{"Origin", "http://example.com"}, http.StatusForbidden},
		{"opaque origin", []string{"Origin", "null"}, http.StatusForbidden},
	} {
		t.Run(test.name, func(t *testing.T) {
			if w := request(t, h, http.MethodGet, "/", "", test.header...); w.Code != test.want {
				t.Errorf("GET: %d, want %d", w.Code, test.want)
			}
		})
	}
	form := request(t, h, http.MethodPost, "/act", "kill n1", "Origin", "http://example.com", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Mode", "navigate")
	if form.Code != http.StatusForbidden {
		t.Errorf("a form of another page: %d", form.Code)
	}
}

func TestActionsNeedPermission(t *testing.T) {
	if w := request(t, Handler(nil, nil), http.MethodPost, "/act", "kill n1"); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("action on a read-only page: %d", w.Code)
	}
	var got string
	h := WithActions(Handler(nil, nil), func(action string) error { got = action; return errors.New("no such node") })
	if w := request(t, h, http.MethodPost, "/act", "kill n1"); w.Code != http.StatusBadRequest || got != "kill n1" || !strings.Contains(w.Body.String(), "no such node") {
		t.Errorf("action %q: %d %s", got, w.Code, w.Body)
	}
}

func TestFramesFollowSource(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		var state atomic.Pointer[frame.Process]
		var calls atomic.Int64
		state.Store(&frame.Process{ID: "a", State: frame.ProcessRunning})
		address := testnode.Serve(t, status.Serve, handlerFor(t, func(context.Context) (frame.Sample, error) {
			calls.Add(1)
			p := state.Load()
			if p == nil {
				return frame.Sample{}, hearsay.ErrLeft
			}
			return frame.Sample{Processes: []frame.Process{*p}}, nil
		}))
		<-time.After(figuresInterval)
		if calls.Load() != 0 {
			t.Error("the source is in use without a viewer")
		}
		client := testnode.Client(t)
		client.Timeout = testenv.Hung
		answer, err := client.Get("http://" + address + "/frames")
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		lines := bufio.NewScanner(answer.Body)
		// next returns the name and the data of the next frame or failure.
		next := func() (string, []byte) {
			var name string
			for lines.Scan() {
				if text, ok := strings.CutPrefix(lines.Text(), "event: "); ok {
					name = text
				} else if text, ok := strings.CutPrefix(lines.Text(), "data: "); ok && name != "overview" {
					return name, []byte(text)
				}
			}
			t.Fatal("the stream has ended:", lines.Err())
			return "", nil
		}
		for _, want := range []frame.ProcessState{frame.ProcessRunning, frame.ProcessStopped} {
			state.Store(&frame.Process{ID: "a", State: want})
			for got := (frame.ProcessState)(""); got != want; {
				var f frame.Frame
				if name, data := next(); name != "frame" || json.Unmarshal(data, &f) != nil {
					t.Fatalf("event %s: %s", name, data)
				}
				got = f.Members[0].Process
			}
		}
		state.Store(nil)
		for name := ""; name != "failure"; {
			var data []byte
			if name, data = next(); name == "failure" && !strings.Contains(string(data), hearsay.ErrLeft.Error()) {
				t.Errorf("failure %s", data)
			}
		}
	})
}

// events returns what a viewer receives in a time.
func events(t *testing.T, source Source, d time.Duration) string {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	w := httptest.NewRecorder()
	handlerFor(t, source).ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/frames", nil))
	return w.Body.String()
}

func TestFrozenAgentIsAFailureUntilItAnswers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		thaw := time.Now().Add(7 * time.Second)
		got := events(t, func(ctx context.Context) (frame.Sample, error) {
			select {
			case <-ctx.Done():
				return frame.Sample{}, ctx.Err()
			case <-time.After(time.Until(thaw)):
				return frame.Sample{}, nil
			}
		}, 10*time.Second)
		if !strings.HasPrefix(got, "event: failure\ndata: {\"reason\":\"no answer from the agent for 5 s\"}\n\n") || !strings.Contains(got, "event: frame\n") {
			t.Errorf("the viewer receives %s", got)
		}
	})
}

func TestDirectionMarksAreShownAsText(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		got := events(t, func(context.Context) (frame.Sample, error) {
			return frame.Sample{Processes: []frame.Process{{ID: "é\\\u202ea\u2067\u200f\u061c\u009b\x1b\r\x7f\\u0007<"}}}, nil
		}, time.Second)
		var f frame.Frame
		_, data, _ := strings.Cut(got, "event: frame\ndata: ")
		if err := json.NewDecoder(strings.NewReader(data)).Decode(&f); err != nil {
			t.Fatal(err)
		}
		if want := `é\\u202ea\u2067\u200f\u061c\u009b\u001b\u000d\u007f\u0007<`; f.Members[2].ID != want {
			t.Errorf("the ID is %+q, want %s", f.Members[2].ID, want)
		}
	})
}

func TestSimulatorMayRunWebAssembly(t *testing.T) {
	folder := t.TempDir()
	if _, err := Simulator(folder); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the files: %v", err)
	}
	if err := os.WriteFile(filepath.Join(folder, "simulator.wasm"), []byte("code"), 0o600); err != nil {
		t.Fatal(err)
	}
	h, err := Simulator(folder)
	if err != nil {
		t.Fatal(err)
	}
	w := request(t, h, http.MethodGet, "/simulator.wasm", "")
	if w.Body.String() != "code" || !strings.Contains(w.Header().Get("Content-Security-Policy"), "'wasm-unsafe-eval'") {
		t.Errorf("%s, %v", w.Body, w.Header())
	}
}
