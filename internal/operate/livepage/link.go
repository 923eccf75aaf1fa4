package livepage

import (
	"crypto/rand"
	"crypto/subtle"
	"net"
	"net/http"
	"strings"
)

// Every user of the host can connect to a loopback port, and the UI shows what only the clients of the admin API may see. So all
// its paths begin with a secret. A cookie would not do: a browser sends it to every port of the host, also to those of other users.

// Link is the address of one web UI with its secret.
type Link struct{ host, secret string }

// NewLink returns a link with a new secret, for the UI that listens at an address.
func NewLink(address net.Addr) Link { return Link{address.String(), rand.Text()} }

// URL contains the secret. Give it only to the user, and never to a log.
func (l Link) URL() string { return "http://" + l.host + "/" + l.secret + "/" }

// Guard returns a handler that passes on only the requests below the link, without the secret.
func (l Link) Guard(page http.Handler) http.Handler {
	page = http.StripPrefix("/"+l.secret, page)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given, _, hasSlash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case subtle.ConstantTimeCompare([]byte(given), []byte(l.secret)) == 0:
			http.Error(w, `this address lacks the current secret: open the link that "hearsay ui" prints`, http.StatusForbidden)
		case !hasSlash: // the page's own links are relative
			http.Redirect(w, r, "/"+l.secret+"/", http.StatusFound)
		default:
			page.ServeHTTP(w, r)
		}
	})
}
