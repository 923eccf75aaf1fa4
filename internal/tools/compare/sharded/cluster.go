package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/transport/quic"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

const (
	clusterName = "compare"
	memberCount = 3
	shardCount  = 1024
)

var (
	loopback  = netip.MustParseAddrPort("127.0.0.1:0")
	setMethod = sharded.ByKey(hearsay.NewMethod[wire.BytesValue, wire.Empty]("set"))
	client    = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: slices.Max(clientCounts)}}
)

// cluster is a service with two copies of each key, on an encrypted network. Its HTTP is not encrypted.
type cluster struct {
	network string
	members []*member
	// keys are held by the first member.
	keys []string
}

// member has a value for each key. It implements sharded.Store.
type member struct {
	node    *hearsay.Node
	service *sharded.Service
	server  http.Server
	url     string
	values  sync.Map
}

// start starts the members, and waits until the shards have their copies. It writes the certificates to a folder.
func (c *cluster) start(ctx context.Context, folder string) error {
	keys, keysErr := udp.NewKeyring(udp.NewKey())
	ca, caErr := devca.New(clusterName, devca.Options{})
	if err := errors.Join(keysErr, caErr); err != nil {
		return err
	}
	for i := range memberCount {
		cfg := hearsay.Config{NodeID: fmt.Sprint("n", i), Cluster: clusterName, Transport: udp.Config{Listen: loopback, Keys: keys}}
		if c.network == "quic" {
			own := filepath.Join(folder, cfg.NodeID)
			certificate, err := ca.Issue(cfg.NodeID, devca.Options{})
			if err == nil {
				err = errors.Join(ca.Write(own, false), certificate.Write(own, false))
			}
			if err != nil {
				return err
			}
			cfg.Transport = quic.Config{
				Listen: loopback, CAFile: filepath.Join(own, "ca.pem"), CertFile: filepath.Join(own, cfg.NodeID+".pem"), KeyFile: filepath.Join(own, cfg.NodeID+".key"),
			}
		}
		if i > 0 {
			cfg.Seeds = []string{c.members[0].node.LocalAddr().String()}
		}
		if err := c.add(ctx, cfg); err != nil {
			return err
		}
	}
	if err := await(ctx, c.isSettled); err != nil {
		return fmt.Errorf("the shards have not settled over %s: %w", c.network, err)
	}
	for i := 0; len(c.keys) < keyCount; i++ {
		if key := fmt.Sprint("key-", i); c.members[0].service.Shards().Owner([]byte(key)) == c.members[0].node.ID() {
			c.keys = append(c.keys, key)
		}
	}
	return nil
}

func (c *cluster) add(ctx context.Context, cfg hearsay.Config) error {
	listener, err := net.Listen("tcp", loopback.String())
	if err != nil {
		return err
	}
	routes := http.NewServeMux()
	m := &member{url: "http://" + listener.Addr().String(), server: http.Server{Handler: routes}}
	cfg.Services = map[string]string{"http": listener.Addr().String()}
	if m.node, err = hearsay.Start(ctx, cfg); err != nil {
		return errors.Join(err, listener.Close())
	}
	c.members = append(c.members, m)
	go m.server.Serve(listener) // until Close
	if m.service, err = sharded.Start(m.node, sharded.Config{Placement: placement.Config{Shards: shardCount, Copies: 2}, Service: "http"}, m); err != nil {
		return err
	}
	routes.Handle("PUT /direct/{key}", m)
	routes.Handle("PUT /keys/{key}", m.service.Handler(keyOf, m))
	return setMethod.Handle(m.service, func(_ context.Context, key string, value *wire.BytesValue) (*wire.Empty, error) {
		return &wire.Empty{}, m.Load(key, value.Value)
	})
}

func (c *cluster) isSettled() bool {
	held := 0
	for _, m := range c.members {
		shards := m.service.Shards()
		if table := shards.Table(); len(table.Members()) < memberCount || !table.Settled() {
			return false
		}
		for shard := range shardCount {
			if shards.HoldsShard(shard) {
				held++
			}
		}
	}
	return held == shardCount
}

func (c *cluster) close() {
	for _, m := range c.members {
		_, _ = m.server.Close(), m.node.Close()
	}
}

// directRow is a PUT that only the handler of the first member sees.
func (c *cluster) directRow() row {
	return row{name: "direct", label: "a direct HTTP request, without a copy", change: c.members[0].put("/direct/"), keys: c.keys}
}

func (c *cluster) rows() []row {
	holder, other, network := c.members[0], c.members[1], strings.ToUpper(c.network)
	return []row{
		{name: c.network + "/typed", label: network + ": typed, at the holder (target: 2 ×)", change: holder.set, keys: c.keys},
		{name: c.network + "/typed-other", label: network + ": typed, at another member", change: other.set, keys: c.keys},
		{name: c.network + "/http", label: network + ": HTTP, at the holder", change: holder.put("/keys/"), keys: c.keys},
		{name: c.network + "/http-other", label: network + ": HTTP, at another member", change: other.put("/keys/"), keys: c.keys},
	}
}

func (m *member) set(ctx context.Context, _ int, key string, value []byte) error {
	_, err := setMethod.Call(ctx, m.service, key, &wire.BytesValue{Value: value})
	return err
}

// put returns a change that is a PUT below a path of the member.
func (m *member) put(path string) func(context.Context, int, string, []byte) error {
	return func(ctx context.Context, _ int, key string, value []byte) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, m.url+path+key, bytes.NewReader(value))
		if err != nil {
			return err
		}
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusNoContent {
			return nil
		}
		body, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s: %s", response.Status, body)
	}
}

func keyOf(r *http.Request) string { return r.PathValue("key") }

// ServeHTTP sets a value.
func (m *member) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.values.Store(keyOf(r), value)
	w.WriteHeader(http.StatusNoContent)
}

// Save implements sharded.Store.
func (m *member) Save(key string) ([]byte, error) {
	stored, _ := m.values.Load(key)
	value, _ := stored.([]byte)
	return value, nil
}

// Load implements sharded.Store.
func (m *member) Load(key string, value []byte) error {
	m.values.Store(key, value)
	return nil
}
