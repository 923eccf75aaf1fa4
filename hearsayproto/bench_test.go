package hearsayproto_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/hearsayproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	pb "github.com/hearsay-gossip/hearsay/internal/test/testpb"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// BenchmarkGenerators uses one schema with both generators. A single member calls itself, so no network hides the difference.
func BenchmarkGenerators(b *testing.B) {
	testenv.Kernel(b)
	own, other := &hearsayv1.MethodList{}, &pb.MethodList{}
	for i := range 10 {
		name := fmt.Sprint("shop/method-", i)
		own.Methods = append(own.Methods, hearsayv1.MethodDescription{Name: name, RequestType: "shop.v1.Order"})
		other.Methods = append(other.Methods, &pb.MethodDescription{Name: name, RequestType: "shop.v1.Order"})
	}
	b.Run("hearsay", func(b *testing.B) {
		benchmarkUses(b, sharded.Declare[hearsayv1.MethodList]("m"), hearsay.NewMethod[hearsayv1.MethodList, hearsayv1.MethodList]("m"), own)
	})
	b.Run("protoc-gen-go", func(b *testing.B) {
		benchmarkUses(b, hearsayproto.DeclareMap[pb.MethodList]("m"), hearsayproto.NewMethod[pb.MethodList, pb.MethodList]("m"), other)
	})
}

func benchmarkUses[T any](b *testing.B, declared sharded.Declaration[T], method hearsay.Method[T, T], value *T) {
	ctx := b.Context()
	transport := udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
	node, err := hearsay.Start(ctx, hearsay.Config{NodeID: "a", Cluster: "bench", Transport: transport})
	must(b, err)
	defer node.Close()
	group, err := quorum.Start(node, quorum.Config{Expect: 1})
	must(b, err)
	m, err := declared.Start(node, sharded.Config{Placement: placement.Config{Shards: 1, Copies: 1, Quorum: group}}, nil)
	must(b, err)
	must(b, method.Handle(node, echo))
	must(b, m.Put(ctx, "k", value, 0))
	run := func(name string, operation func() error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := operation(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("Put", func() error { return m.Put(ctx, "k", value, 0) })
	run("Get", func() error { _, err := m.Get(ctx, "k"); return err })
	run("Call", func() error { _, err := method.Call(ctx, node, "a", value); return err })
}
