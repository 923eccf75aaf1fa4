package main

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/webhooks/gen"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file accepts deliveries, and counts them.

type queue struct {
	node       hearsay.AnyNode
	deliveries *sharded.Map[pb.Delivery]
}

func (q *queue) enqueue(w http.ResponseWriter, r *http.Request) {
	target, urlErr := url.Parse(r.URL.Query().Get("url"))
	delay, delayErr := time.ParseDuration(cmp.Or(r.URL.Query().Get("delay"), "0s"))
	body, bodyErr := io.ReadAll(http.MaxBytesReader(w, r.Body, 64<<10))
	if cmp.Or(urlErr, delayErr, bodyErr) != nil || target.Host == "" {
		http.Error(w, "give a url, a body of at most 64 KiB, and optionally a delay such as 10m", http.StatusBadRequest)
		return
	}
	delivery := &pb.Delivery{URL: target.String(), Body: body, State: pb.StatePending, Due: wire.NewTimestamp(q.node.Now().Add(delay))}
	isCreated, err := q.deliveries.Create(r.Context(), r.PathValue("key"), delivery, 0)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable) // the sender repeats the request with the same key
	} else if isCreated {
		w.WriteHeader(http.StatusCreated)
	}
}

func (q *queue) report(ctx context.Context, due time.Time, _ uint64) error {
	counts := map[pb.State]int{}
	for item, err := range q.deliveries.All(ctx) {
		if err != nil {
			return err
		}
		counts[item.Value.State]++
	}
	q.node.Logger().Info("nightly report", "due", due,
		"delivered", counts[pb.StateDelivered], "given_up", counts[pb.StateGivenUp], "pending", counts[pb.StatePending])
	return nil
}
