package hearsaygrpc

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
)

const (
	// maxBackoff replaces gRPC's two minutes between attempts to connect. Those protect servers that are gone, but the
	// resolver removes such servers, and a server can return without any change of its member.
	maxBackoff = 2 * time.Second
	// connectTimeout is gRPC's default, which grpc.WithConnectParams does not keep.
	connectTimeout = 20 * time.Second
)

// DialOptions returns the options for grpc.NewClient with a target such as "hearsay:///users", followed by more:
// the resolver, and the policy "hearsay_owner" with a placement or round robin if shards is nil. Members are
// reached directly, even if HTTPS_PROXY is set, and a failed connection is tried again about every 2 s.
// Call it once for each client.
//
// To add retries, or to select another policy such as PolicyZone, pass [WithServiceConfig] in more.
// With a placement, a request with a key fails under a policy that is not of this package.
func DialOptions(node *hearsay.Node, shards *placement.Shards, more ...grpc.DialOption) []grpc.DialOption {
	source := &builder{node: node, shards: shards}
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}
	reconnect.Backoff.MaxDelay = maxBackoff
	options := []grpc.DialOption{grpc.WithResolvers(source), grpc.WithNoProxy(), grpc.WithConnectParams(reconnect)}
	policy := policyRoundRobin
	if shards != nil {
		policy = PolicyOwner
		options = append(options, grpc.WithPerRPCCredentials(keyGuard{source}))
	}
	options = append(options, withDefaultPolicy("{}", policy))
	for _, option := range more {
		if config, ok := option.(serviceConfig); ok {
			option = withDefaultPolicy(config.text, policy)
		}
		options = append(options, option)
	}
	return options
}

// WithServiceConfig returns an option for [DialOptions] with a gRPC service config in JSON. If that names no load
// balancing policy, the client keeps the one of DialOptions. With grpc.WithDefaultServiceConfig it would get gRPC's
// "pick_first", which uses a single server.
func WithServiceConfig(config string) grpc.DialOption {
	return serviceConfig{grpc.WithDefaultServiceConfig(config), config}
}

// serviceConfig is an option whose text DialOptions can read.
type serviceConfig struct {
	grpc.DialOption
	text string
}

// withDefaultPolicy returns the option for a service config, and adds a policy if it has none.
func withDefaultPolicy(config, policy string) grpc.DialOption {
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(config), &fields) != nil {
		return grpc.WithDefaultServiceConfig(config) // grpc.NewClient reports the error
	}
	completed := map[string]json.RawMessage{"loadBalancingConfig": fmt.Appendf(nil, `[{%q: {}}]`, policy)}
	for name, value := range fields {
		switch {
		case string(value) == "null":
		case strings.EqualFold(name, "loadBalancingConfig"), strings.EqualFold(name, "loadBalancingPolicy"):
			return grpc.WithDefaultServiceConfig(config)
		default:
			completed[name] = value
		}
	}
	text, _ := json.Marshal(completed) // all values are valid JSON
	return grpc.WithDefaultServiceConfig(string(text))
}

// keyGuard stops a request with a key if a service config has replaced the policy that reads keys. It has the form of
// credentials because gRPC asks them after the policy has chosen a server, and before it sends the request.
type keyGuard struct{ source *builder }

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (g keyGuard) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if g.source.hasOwnPolicy.Load() || ctx.Value(contextKey{}) == nil {
		return nil, nil
	}
	return nil, status.Error(codes.Internal, "hearsaygrpc: the request has a key, but a service config has replaced the policy "+
		PolicyOwner+": pass that config to DialOptions with hearsaygrpc.WithServiceConfig, and name no policy in it")
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (keyGuard) RequireTransportSecurity() bool { return false }
