package keyhttp

import (
	"errors"
	"net/http"
	"time"
)

// This file finds the program's handler for forwarded requests, and checks that the requests of clients take the same way. Middleware
// that only they pass would be missing on the leaseholder, so a handler would silently get no user there, or another path.

// RoutesRemedy says how a program hands over its handler.
const RoutesRemedy = "give the HTTP server the result of Service.Routes, with all middleware inside, as in service.Routes(auth(mux))"

var (
	// ErrNoRoutes means that the program has not handed over its handler yet. Nothing has run.
	ErrNoRoutes = errors.New("the member cannot take HTTP requests from other members: " + RoutesRemedy)

	errOtherRoutes = errors.New("the HTTP server has a handler that forwarded requests would bypass: " + RoutesRemedy +
		". Call Routes once for all servers")
)

// Routes is sharded.Service.Routes.
func (a *Adapter) Routes(handler http.Handler) http.Handler { return a.ownRoutes.Set(handler) }

// routes returns the program's handler, or nil. isOwn is false for that of the process, whose server the program does not make.
func (a *Adapter) routes() (_ http.Handler, isOwn bool) {
	own, ofProcess := a.ownRoutes.Handler(), a.config.ProcessRoutes.Handler()
	if own == nil || a.ownRoutes.IsServedBy(ofProcess) {
		return ofProcess, false
	}
	return own, true
}

// LacksRoutes reports whether the program has called Handler or All, but has not handed over its handler.
func (a *Adapter) LacksRoutes() (since time.Time, isLacking bool) {
	at := a.wrappedAt.Load()
	if routes, _ := a.routes(); routes != nil || at == nil {
		return time.Time{}, false
	}
	return *at, true
}

// checkRoutes returns an error if forwarded requests cannot take the way of a client's request. A request without a server, as from a
// test, shows nothing of its way.
func (a *Adapter) checkRoutes(r *http.Request) error {
	routes, isOwn := a.routes()
	if routes == nil {
		return ErrNoRoutes
	}
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if isOwn && server != nil && !a.ownRoutes.IsServedBy(server.Handler) {
		return errOtherRoutes
	}
	return nil
}
