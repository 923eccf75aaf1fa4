package livepage

import (
	"embed"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"

	"github.com/hearsay-gossip/hearsay/internal/operate/inventory"
)

//go:embed assets
var assets embed.FS

// maxActionBytes is the maximum size of an action, which contains a node ID.
const maxActionBytes = 1024

// contentPolicy forbids all resources of other hosts, and text that becomes code. Only the
// simulator may run WebAssembly; the policy in index.html therefore allows it.
const (
	contentPolicy   = "default-src 'none'; script-src 'self'; " + commonPolicy
	simulatorPolicy = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; " + commonPolicy
	commonPolicy    = "style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
)

// Handler returns the handler of the page, which shows the view of one node, and checks the whole cluster through that node. It has
// no authentication: put it behind Link.Guard, and serve it with admin.Serve, which accepts only browsers on this host.
func Handler(source Source, node inventory.Node) http.Handler {
	files, err := fs.Sub(assets, "assets")
	if err != nil {
		panic("BUG: " + err.Error())
	}
	feed := newFeed(source, &inspector{node: node})
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("GET /frames", func(w http.ResponseWriter, r *http.Request) { sendEvents(w, r, feed) })
	return sameOrigin(contentPolicy, mux)
}

// WithActions adds to a page what its buttons need. It has one for each process of the samples, which calls act with "kill ID" or
// "start ID".
func WithActions(page http.Handler, act func(action string) error) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", page)
	mux.HandleFunc("POST /act", func(w http.ResponseWriter, r *http.Request) {
		action, err := io.ReadAll(io.LimitReader(r.Body, maxActionBytes))
		if err == nil {
			err = act(string(action))
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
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
