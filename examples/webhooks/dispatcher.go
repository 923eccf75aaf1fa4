package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/hearsay-gossip/hearsay"
	pb "github.com/hearsay-gossip/hearsay/examples/webhooks/gen"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/wire"
)

// This file finds the deliveries that are due, and sends them.

const (
	maxSenders  = 16
	sendTimeout = 10 * time.Second
)

type dispatcher struct {
	node       hearsay.AnyNode
	deliveries *sharded.Map[pb.Delivery]
	client     *http.Client
	// idle has one element for each sender that may still begin.
	idle chan struct{}
}

func newDispatcher(node hearsay.AnyNode, deliveries *sharded.Map[pb.Delivery], outside http.RoundTripper) *dispatcher {
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // they can drop the body
	d := &dispatcher{node, deliveries, &http.Client{Transport: outside, CheckRedirect: noRedirects}, make(chan struct{}, maxSenders)}
	for range maxSenders {
		d.idle <- struct{}{}
	}
	return d
}

func (d *dispatcher) dispatch(ctx context.Context, _ uint64) error {
	for item, err := range d.deliveries.All(ctx) {
		if err != nil {
			return err
		}
		if !isDue(item.Value, d.node.Now()) {
			continue
		}
		if err := d.node.WaitSignal(ctx, d.idle); err != nil {
			return err
		}
		d.node.Go(func() {
			defer func() { d.idle <- struct{}{} }()
			if err := d.attempt(context.WithoutCancel(ctx), item.Key); err != nil {
				d.node.Logger().Warn("delivery failed", "key", item.Key, "error", err)
			}
		})
	}
	return nil
}

func (d *dispatcher) attempt(ctx context.Context, key string) error {
	delivery, err := claim.Call(ctx, d.deliveries, key, wire.NewTimestamp(d.node.Now()))
	if err != nil || delivery.State != pb.StatePending {
		return err
	}
	if err := d.send(ctx, key, delivery); err != nil {
		return err
	}
	_, err = confirm.Call(ctx, d.deliveries, key, nil)
	return err
}

func (d *dispatcher) send(ctx context.Context, key string, delivery *pb.Delivery) error {
	ctx, cancel := d.node.WithTimeout(ctx, sendTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, "POST", delivery.URL, bytes.NewReader(delivery.Body))
	if err != nil {
		return err
	}
	request.Header.Set("Idempotency-Key", url.PathEscape(key))
	response, err := d.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the receiver answers %d", response.StatusCode)
	}
	return nil
}

// awaitSenders keeps a stop from cutting off attempts, which would then be repeated.
func (d *dispatcher) awaitSenders(ctx context.Context) error {
	for range maxSenders {
		if err := d.node.WaitSignal(ctx, d.idle); err != nil {
			return err
		}
	}
	return nil
}
