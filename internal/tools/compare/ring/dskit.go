package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/go-kit/log"
	"github.com/grafana/dskit/flagext"
	"github.com/grafana/dskit/kv/codec"
	"github.com/grafana/dskit/kv/memberlist"
	"github.com/grafana/dskit/ring"
	"github.com/grafana/dskit/services"
	"github.com/prometheus/client_golang/prometheus"
)

// The settings of Mimir's ingesters.
const (
	tokens    = 512
	heartbeat = 15 * time.Second
)

// Metrics of each node.
const (
	sentMetric    = "memberlist_tcp_transport_sent_bytes_total" // gossip, probes and whole tables
	membersMetric = "memberlist_client_cluster_members_count"
)

// ringCluster has nodes of memberlist, each with an instance of the ring.
type ringCluster struct {
	services []services.Service // in the order of their start
	metrics  []*prometheus.Registry
}

func startRing(ctx context.Context, n int) (cluster, error) {
	c := &ringCluster{}
	seed := ""
	for i := range n {
		metrics := prometheus.NewRegistry()
		c.metrics = append(c.metrics, metrics)
		var cfg memberlist.KVConfig
		flagext.DefaultValues(&cfg)
		cfg.TCPTransport.BindAddrs, cfg.TCPTransport.BindPort = flagext.StringSlice{"127.0.0.1"}, 0
		cfg.NodeName = fmt.Sprint("node-", i)
		cfg.Codecs = []codec.Codec{ring.GetCodec()}
		if i > 0 {
			cfg.JoinMembers = flagext.StringSliceCSVMulti{seed}
		}
		kv := memberlist.NewKV(cfg, log.NewNopLogger(), addresses{seed}, metrics)
		if err := c.start(ctx, kv); err != nil {
			return nil, err
		}
		if i == 0 {
			seed = net.JoinHostPort("127.0.0.1", strconv.Itoa(kv.GetListeningPort()))
		}
		client, err := memberlist.NewClient(kv, ring.GetCodec())
		if err != nil {
			return nil, err
		}
		instance, err := ring.NewBasicLifecycler(ring.BasicLifecyclerConfig{
			ID: fmt.Sprint("instance-", i), Addr: fmt.Sprint("10.0.0.", i), Zone: "a",
			HeartbeatPeriod: heartbeat, HeartbeatTimeout: time.Minute, NumTokens: tokens,
		}, "ring", "ring", client, ring.NewInstanceRegisterDelegate(ring.ACTIVE, tokens), log.NewNopLogger(), nil)
		if err != nil {
			return nil, err
		}
		if err := c.start(ctx, instance); err != nil {
			return nil, err
		}
	}
	for c.sum(membersMetric) < float64(n*n) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return c, nil
}

func (c *ringCluster) start(ctx context.Context, s services.Service) error {
	c.services = append(c.services, s)
	return services.StartAndAwaitRunning(ctx, s)
}

func (c *ringCluster) sent() float64 { return c.sum(sentMetric) }

// sum returns the sum of a metric over all nodes.
func (c *ringCluster) sum(name string) (sum float64) {
	for _, metrics := range c.metrics {
		families, _ := metrics.Gather() // these metrics have no errors
		for _, family := range families {
			if family.GetName() == name {
				m := family.GetMetric()[0]
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

func (c *ringCluster) stop() {
	for _, s := range c.services {
		s.StopAsync()
	}
	for _, s := range c.services {
		_ = s.AwaitTerminated(context.Background())
	}
}

// addresses implements memberlist.DNSProvider for fixed addresses.
type addresses []string

func (addresses) Resolve(context.Context, []string) error { return nil }
func (a addresses) Addresses() []string                   { return a }
