// Command service is a service of package app with a map.
package main

import (
	"net/http"

	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

func main() { app.Main(start) }

func start(a *app.App) (http.Handler, error) {
	_, err := app.Map(a, sharded.Declare[wire.StringValue]("notes"))
	return http.NotFoundHandler(), err
}
