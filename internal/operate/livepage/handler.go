package livepage

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

//go:embed assets
var assets embed.FS

const (
	// frameInterval is the time between two looks at the nodes. figuresInterval is the
	// longest time between two frames: the traffic changes all the time.
	frameInterval   = 200 * time.Millisecond
	figuresInterval = 2 * time.Second
	// answerTimeout is how long the source may take. main.js has the same limit for the server of the page.
	answerTimeout = 5 * time.Second
	// writeTimeout is how long a viewer may accept no data.
	writeTimeout = 10 * time.Second
	// maxActionBytes is the maximum size of an action, which contains a node ID.
	maxActionBytes = 1024
)

// contentPolicy forbids all resources of other hosts, and text that becomes code. Only the
// simulator may run WebAssembly; the policy in index.html therefore allows it.
const (
	contentPolicy   = "default-src 'none'; script-src 'self'; " + commonPolicy
	simulatorPolicy = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; " + commonPolicy
	commonPolicy    = "style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)

// Handler returns the handler of the page. It has no authentication: serve it with
// admin.Serve, which accepts only browsers on this host.
//
// The page changes nothing if act is nil. Otherwise it has a button for each process of the
// samples, and calls act with "kill ID" or "start ID".
func Handler(source Source, act func(action string) error) http.Handler {
	files, err := fs.Sub(assets, "assets")
	if err != nil {
		panic("BUG: " + err.Error())
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("GET /frames", func(w http.ResponseWriter, r *http.Request) { sendFrames(w, r, source) })
	mux.HandleFunc("GET /member", func(w http.ResponseWriter, r *http.Request) { sendDetails(w, r, source) })
	if act != nil {
		mux.HandleFunc("POST /act", func(w http.ResponseWriter, r *http.Request) {
			action, err := io.ReadAll(io.LimitReader(r.Body, maxActionBytes))
			if err == nil {
				err = act(string(action))
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
			}
		})
	}
	return sameOrigin(contentPolicy, mux)
}

// Simulator returns the handler of the simulator, whose files "make sim-page" writes to a
// folder. The error wraps fs.ErrNotExist if they are not there.
func Simulator(folder string) (http.Handler, error) {
	files := os.DirFS(folder)
	if _, err := fs.Stat(files, "simulator.wasm"); err != nil {
		return nil, fmt.Errorf("no simulator in %s: run make sim-page, and give the directory dist/simulator: %w", folder, err)
	}
	return sameOrigin(simulatorPolicy, http.FileServerFS(files)), nil
}

// sameOrigin refuses requests that other web pages make, except for links to the page. It
// also sets the headers that protect the page.
func sameOrigin(policy string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		site, isLink := r.Header.Get("Sec-Fetch-Site"), r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") == "navigate"
		isForeign := (site == "cross-site" || site == "same-site") && !isLink
		if origin := r.Header.Get("Origin"); origin != "" {
			parsed, err := url.Parse(origin)
			isForeign = isForeign || err != nil || parsed.Host != r.Host
		}
		if isForeign {
			http.Error(w, "another web page has made this request: open the address of hearsay itself", http.StatusForbidden)
			return
		}
		header := w.Header()
		header.Set("Content-Security-Policy", policy)
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// sendFrames sends frames as server-sent events until the viewer disconnects.
func sendFrames(w http.ResponseWriter, r *http.Request, source Source) {
	w.Header().Set("Content-Type", "text/event-stream")
	ctx, control := r.Context(), http.NewResponseController(w)
	send := func(name string, data any) bool {
		text, err := json.Marshal(data)
		if err != nil {
			panic("BUG: a frame cannot be encoded: " + err.Error())
		}
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // not all servers support it
		_, err = fmt.Fprintf(w, "event: %s\ndata: %s\n\n", name, showControls(text))
		return err == nil && control.Flush() == nil
	}
	ticker := time.NewTicker(frameInterval)
	defer ticker.Stop()
	var recorder frame.Recorder
	var sentAt time.Time
	for {
		name, isNew := "failure", false
		var data any
		if sample, err := ask(ctx, source); err != nil {
			data = err.Error()
		} else {
			name = "frame"
			data, isNew = recorder.Next(sample)
		}
		if isNew || time.Since(sentAt) >= figuresInterval {
			sentAt = time.Now()
			if !send(name, data) {
				return
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// ask returns a sample, or an error after answerTimeout. An agent that is frozen keeps its connections open.
func ask(ctx context.Context, source Source) (frame.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	sample, err := source(ctx)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("no answer from the agent for %d s", answerTimeout/time.Second)
	}
	return sample, err
}

// showControls replaces each mark for the direction of text in JSON by its visible escape. Members choose their IDs,
// zones and methods, and a U+202E in one of them would reverse the text that follows it in the page.
func showControls(encoded []byte) []byte {
	shown := make([]byte, 0, len(encoded))
	for _, r := range string(encoded) {
		if r >= utf8.RuneSelf && unicode.In(r, unicode.Bidi_Control, unicode.Cc) {
			shown = fmt.Appendf(shown, `\\u%04x`, r)
		} else {
			shown = utf8.AppendRune(shown, r)
		}
	}
	return shown
}
