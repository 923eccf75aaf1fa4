package hearsaygrpc_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay/hearsaygrpc"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/placement"
)

// dialWithRetries has the recipe of the guide.
func dialWithRetries(m *member, shards *placement.Shards) (*grpc.ClientConn, error) {
	node, transportCredentials := m.Node, plaintext

	retries := hearsaygrpc.WithServiceConfig(`{"methodConfig": [{
		"name": [{}],
		"retryPolicy": {
			"maxAttempts": 5,
			"initialBackoff": "0.1s",
			"maxBackoff": "1s",
			"backoffMultiplier": 2,
			"retryableStatusCodes": ["UNAVAILABLE"]
		}
	}]}`)
	options := hearsaygrpc.DialOptions(node, shards, retries, transportCredentials)

	return grpc.NewClient("hearsay:///health", append(options, inMemory(m.network))...)
}

func TestRetriesKeepThePolicy(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		members, observer := startPlaced(t, placement.Config{Shards: 64})
		var attempts atomic.Int64
		refuseTwoOfThree := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if attempts.Add(1)%3 != 0 {
				return nil, status.Error(codes.Unavailable, "not the owner yet")
			}
			return next(ctx, request)
		}
		addresses := map[string]string{}
		for _, m := range members {
			m.server.Stop()
			server := grpc.NewServer(grpc.UnaryInterceptor(refuseTwoOfThree))
			grpc_health_v1.RegisterHealthServer(server, health{})
			go server.Serve(m.listenAgain(t))
			defer server.Stop()
			addresses[m.ID()] = m.address
		}
		for _, shards := range []*placement.Shards{nil, observer.shards} {
			connection, err := dialWithRetries(observer, shards)
			if err != nil {
				t.Fatal(err)
			}
			defer connection.Close()
			c, used := &client{health: grpc_health_v1.NewHealthClient(connection)}, map[string]bool{}
			for key := ""; len(key) < 40; key += "k" {
				server, err := c.check(testenv.Context(t), key)
				if err != nil || shards != nil && server != addresses[shards.Owner([]byte(key))] {
					t.Fatalf("%q reaches %q: %v", key, server, err)
				}
				used[server] = true
			}
			if len(used) != len(members) {
				t.Errorf("the requests reach only %v", used)
			}
		}
	})
}

func TestKeyIsNotIgnoredWhenThePolicyIsReplaced(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		_, observer := startPlaced(t, placement.Config{Shards: 8})
		c := dial(t, observer, observer.shards, grpc.WithDefaultServiceConfig(`{"methodConfig": []}`))
		_, unary := c.check(testenv.Context(t), "key")
		_, stream := c.health.Watch(hearsaygrpc.WithNearestKey(t.Context(), nil), &grpc_health_v1.HealthCheckRequest{})
		for _, err := range []error{unary, stream} {
			if status.Code(err) != codes.Internal || !strings.Contains(err.Error(), "hearsaygrpc.WithServiceConfig") {
				t.Errorf("got %v", err)
			}
		}
		invalid := hearsaygrpc.DialOptions(observer.Node, nil, plaintext, hearsaygrpc.WithServiceConfig("{"))
		if _, err := grpc.NewClient("hearsay:///health", invalid...); err == nil {
			t.Error("an invalid service config is accepted")
		}
	})
}
