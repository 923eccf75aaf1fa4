package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

const topicName = "compare"

func connectHearsay(ctx context.Context, s setup, receive func([]byte)) (client, error) {
	cfg := hearsay.Config{
		Logger: slog.New(slog.DiscardHandler),
		NodeID: fmt.Sprint("n", s.Index), Cluster: "compare",
		Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true},
	}
	if s.Address != "" {
		cfg.Seeds = []string{s.Address}
	}
	node, err := hearsay.Start(ctx, cfg)
	if err != nil {
		return client{}, err
	}
	compared := topic.Bytes(topicName)
	messages, err := compared.Subscribe(ctx, node)
	if err != nil {
		return client{}, err
	}
	go func() {
		for m := range messages {
			if !m.Missed { // the reports count the losses
				receive(*m.Value)
			}
		}
	}()
	c := client{address: node.LocalAddr().String()}
	if s.IsPublisher {
		publisher, err := compared.Publisher(node)
		if err != nil {
			return client{}, err
		}
		c.publish = func(message []byte) error { return publisher.Publish(&message) }
	}
	return c, node.WaitJoined(ctx)
}
