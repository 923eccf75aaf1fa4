// Command webhooks delivers webhooks with retries, and logs a report every night.
package main

import (
	"errors"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay/app"
	pb "github.com/hearsay-gossip/hearsay/examples/webhooks/gen"
)

func main() {
	app.Main(func(a *app.App) (http.Handler, error) { return start(a, http.DefaultTransport) })
}

func start(a *app.App, outside http.RoundTripper) (http.Handler, error) {
	deliveries, err := app.Map(a, pb.DeliveryMap, claim, confirm)
	if err != nil {
		return nil, err
	}
	q := &queue{node: a, deliveries: deliveries}
	d := newDispatcher(a, deliveries, outside)
	a.OnStop(d.awaitSenders)
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /deliveries/{key}", q.enqueue)
	return mux, errors.Join(a.Job("dispatch", 5*time.Second, d.dispatch), startReport(a, q.report))
}
