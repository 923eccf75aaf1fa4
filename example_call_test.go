package hearsay_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/transport/udp"
	"github.com/hearsay-gossip/hearsay/wire"
)

// docs/guides/calls.md shows excerpts of this file.

var setLevel = hearsay.NewMethod[wire.StringValue, wire.Empty]("log/set-level")

// Each member calls this right after hearsay.Start.
func handleSetLevel(node *hearsay.Node, level *slog.LevelVar) error {
	return setLevel.Handle(node, func(ctx context.Context, name *wire.StringValue) (*wire.Empty, error) {
		return nil, level.UnmarshalText([]byte(name.Value))
	})
}

func setLevelEverywhere(ctx context.Context, node *hearsay.Node, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := setLevel.CallAll(ctx, node, &wire.StringValue{Value: name})
	return err // such as "n7: the member has not answered in time"
}

var online = hearsay.NewMethod[wire.Empty, wire.Int64Value]("users/online")

// The error names the members that are missing in the total.
func countOnline(ctx context.Context, node *hearsay.Node) (total int64, err error) {
	answers, err := online.CallAll(ctx, node, nil)
	for _, a := range answers {
		if a.Err == nil {
			total += a.Response.Value
		}
	}
	return total, err
}

var get = hearsay.NewMethod[wire.StringValue, wire.BytesValue]("cache/get")

func askOwner(ctx context.Context, node *hearsay.Node, shards *placement.Shards, key string) ([]byte, error) {
	value, err := get.Call(ctx, node, shards.Owner([]byte(key)), &wire.StringValue{Value: key})
	if err != nil {
		return nil, err
	}
	return value.Value, nil
}

var reload = hearsay.NewMethod[wire.Empty, wire.Empty]("config/reload")

func reloadAll(ctx context.Context, node *hearsay.Node) error {
	answers, err := reload.CallAll(ctx, node, nil)
	for _, a := range answers {
		if failure, ok := errors.AsType[*hearsay.HandlerError](a.Err); ok {
			fmt.Println(a.Member, "keeps its old configuration:", failure.Text)
		} else if a.Err != nil {
			fmt.Println(a.Member, "has not confirmed:", a.Err)
		}
	}
	return err
}

func ExampleMethod() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	config := hearsay.Config{Cluster: "example", Transport: udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")}}
	var node *hearsay.Node
	for _, config.NodeID = range []string{"n1", "n2"} {
		var err error
		node, err = hearsay.Start(ctx, config)
		check(err)
		defer node.Close()
		config.Seeds = []string{node.LocalAddr().String()}

		id := node.ID()
		check(online.Handle(node, func(context.Context, *wire.Empty) (*wire.Int64Value, error) {
			return &wire.Int64Value{Value: 21}, nil
		}))
		check(get.Handle(node, func(_ context.Context, key *wire.StringValue) (*wire.BytesValue, error) {
			return &wire.BytesValue{Value: []byte("value of " + key.Value)}, nil
		}))
		check(reload.Handle(node, func(context.Context, *wire.Empty) (*wire.Empty, error) {
			if id == "n1" {
				return nil, errors.New("line 3: unknown key")
			}
			return nil, nil
		}))
	}
	fmt.Println(countOnline(ctx, node))
	fmt.Println(reloadAll(ctx, node))

	shards, err := placement.Start(node, placement.Config{Shards: 64})
	check(err)
	check(shards.WaitSettled(ctx))
	value, err := askOwner(ctx, node, shards, "ada")
	fmt.Println(string(value), err)
	// Output:
	// 42 <nil>
	// n1 keeps its old configuration: line 3: unknown key
	// n1: line 3: unknown key
	// value of ada <nil>
}
