package hearsayproto_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/app/apptest"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/hearsayproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	pb "github.com/hearsay-gossip/hearsay/internal/test/testpb"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/placement/sharded/diskstore"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/sim"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/wire"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}

func wantEqual(t *testing.T, got, want proto.Message) {
	t.Helper()
	if !proto.Equal(got, want) {
		t.Errorf("got %.300v, want %.300v", got, want)
	}
}

// on runs f on a node, and lets time pass until it has returned.
func on(t *testing.T, c *sim.Cluster, id string, f func(ctx context.Context, n *sim.Node)) {
	t.Helper()
	n, isDone := c.Node(id), false
	n.Go(func() { f(context.Background(), n); isDone = true })
	must(t, c.Until(func() bool { return isDone }, 5*time.Minute))
}

func startPair(t *testing.T) *sim.Cluster {
	c, err := sim.New(sim.Options{Nodes: 2, Seed: testenv.Seed(1)})
	must(t, err)
	t.Cleanup(c.Close)
	must(t, c.Run(5*time.Second))
	return c
}

func echo[T any](_ context.Context, request *T) (*T, error) { return request, nil }

// subscribe returns the list to which n1 adds its messages.
func subscribe[T any](t *testing.T, c *sim.Cluster, to topic.Topic[T]) *[]topic.Message[T] {
	messages, err := to.Subscribe(context.Background(), c.Node("n1"))
	must(t, err)
	var got []topic.Message[T]
	c.Node("n1").Go(func() {
		for m := range messages {
			got = append(got, m)
		}
	})
	must(t, c.Run(5*time.Second))
	got = nil
	return &got
}

// publish publishes on n0, and waits for the delivery.
func publish[T any](t *testing.T, c *sim.Cluster, to topic.Topic[T], value *T) error {
	p, err := to.Publisher(c.Node("n0"))
	must(t, err)
	err = p.Publish(value)
	must(t, c.Run(5*time.Second))
	return err
}

// uses is a simulated app with a map, a topic and a method of one type.
type uses[T any] struct {
	*sim.Cluster
	maps     map[string]*sharded.Map[T]
	topic    topic.Topic[T]
	received *[]topic.Message[T]
	method   hearsay.Method[T, T]
}

func startUses[T any, P hearsayproto.Message[T]](t *testing.T, updates ...sharded.AnyUpdate[T]) uses[T] {
	u := uses[T]{
		maps:   map[string]*sharded.Map[T]{},
		topic:  hearsayproto.NewTopic[T, P]("t"),
		method: hearsayproto.NewMethod[T, T, P, P]("echo"),
	}
	u.Cluster = apptest.Simulate(t, sim.Options{Nodes: 2, Seed: testenv.Seed(1)}, func(a *app.App) (_ http.Handler, err error) {
		u.maps[a.ID()], err = app.Map(a, hearsayproto.DeclareMap[T, P]("values"), updates...)
		return http.NotFoundHandler(), errors.Join(err, u.method.Handle(a, echo))
	}).Cluster
	u.received = subscribe(t, u.Cluster, u.topic)
	return u
}

func testRoundTrip[T any, P hearsayproto.Message[T]](t *testing.T, want P) {
	t.Run(string(want.ProtoReflect().Descriptor().Name()), func(t *testing.T) {
		u := startUses[T, P](t)
		on(t, u.Cluster, "n0", func(ctx context.Context, n *sim.Node) {
			got, err := u.method.Call(ctx, n, "n1", want)
			if err = errors.Join(err, u.maps["n0"].Put(ctx, "k", want, 0)); err != nil {
				t.Error(err)
			}
			wantEqual(t, P(got), want)
		})
		on(t, u.Cluster, "n1", func(ctx context.Context, _ *sim.Node) {
			got, err := u.maps["n1"].Get(ctx, "k")
			if err != nil {
				t.Error(err)
			}
			wantEqual(t, P(got), want)
		})
		must(t, publish(t, u.Cluster, u.topic, want))
		if len(*u.received) != 1 {
			t.Fatalf("the subscriber has %v", *u.received)
		}
		wantEqual(t, P((*u.received)[0].Value), want)
	})
}

func fullLegacy() *pb.Legacy {
	m := &pb.Legacy{Id: new("\xff"), Size: pb.Legacy_LARGE.Enum(), Line: []*pb.Legacy_Line{{Price: new(int32(-3))}}, Codes: []int32{1, 2}}
	proto.SetExtension(m, pb.E_Note, "")
	proto.SetExtension(m, pb.E_Gifts, []*pb.Order{{Id: "tea"}})
	return m
}

func TestSimulatedMapsTopicsAndCallsTakeEveryKindOfMessage(t *testing.T) {
	order := &pb.Order{Id: "1", Items: []string{"a", "b", "c"}, Parts: map[string]*pb.Order{"x": {}}, Payment: &pb.Order_Card{Card: ""}}
	order.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
	inner := pb.Parcel_builder{Weight: new(int32(0))}.Build()
	object, err := structpb.NewStruct(map[string]any{"plan": "pro", "seats": []any{1, nil}})
	must(t, err)
	testRoundTrip(t, order)
	testRoundTrip(t, fullLegacy())
	named := map[string]*pb.Parcel{"a": inner}
	testRoundTrip(t, pb.Parcel_builder{Inner: inner, Named: named, Label: new("\xff"), Order: fullLegacy()}.Build())
	testRoundTrip(t, object)
	testRoundTrip(t, &raftpb.HardState{Term: new(uint64(3)), Vote: new(uint64(0))})
	testRoundTrip(t, protodesc.ToFileDescriptorProto(descriptorpb.File_google_protobuf_descriptor_proto))
}

// wantRefused checks that no writer sends a value.
func (u uses[T]) wantRefused(t *testing.T, value *T, want string) {
	t.Helper()
	on(t, u.Cluster, "n0", func(ctx context.Context, n *sim.Node) {
		_, callErr := u.method.Call(ctx, n, "n1", value)
		errs := []error{callErr}
		if value != nil { // a map has an error of its own for that
			errs = append(errs, u.maps["n0"].Put(ctx, "k", value, 0))
		}
		for _, err := range errs {
			wantError(t, err, want)
			if !errors.Is(err, hearsay.ErrNotCalled) {
				t.Errorf("%v does not match ErrNotCalled", err)
			}
		}
	})
	wantError(t, publish(t, u.Cluster, u.topic, value), want)
	if len(*u.received) > 0 {
		t.Errorf("the subscriber has %v", *u.received)
	}
}

func TestSimulatedWritersRefuseWhatReadersWould(t *testing.T) {
	orders := startUses[pb.Order](t)
	deep := &pb.Order{}
	for range 10_001 {
		deep = &pb.Order{Replaces: deep}
	}
	orders.wantRefused(t, deep, "nested messages")
	orders.wantRefused(t, &pb.Order{Id: "café"[:4]}, "between characters")
	orders.wantRefused(t, &pb.Order{Items: make([]string, 4)}, "max_items")

	legacies := startUses[pb.Legacy](t)
	legacies.wantRefused(t, nil, "shop.v1.Legacy.id")
	legacies.wantRefused(t, &pb.Legacy{}, "shop.v1.Legacy.id")
	legacies.wantRefused(t, &pb.Legacy{Id: new(""), Line: []*pb.Legacy_Line{{}}}, "Line.price")

	dense := &descriptorpb.FileDescriptorSet{File: make([]*descriptorpb.FileDescriptorProto, 120_000)}
	files := hearsayproto.NewMethod[descriptorpb.FileDescriptorSet, emptypb.Empty]("files")
	on(t, orders.Cluster, "n0", func(ctx context.Context, n *sim.Node) {
		_, err := files.Call(ctx, n, "n1", dense)
		wantError(t, err, "32 MiB of memory")
	})
}

func TestSimulatedNilMessageIsEmptyUnlessAFieldIsRequired(t *testing.T) {
	c := startPair(t)
	optional := hearsayproto.NewMethod[pb.Order, pb.Order]("optional")
	required := hearsayproto.NewMethod[emptypb.Empty, pb.Legacy]("required")
	must(t, optional.Handle(c.Node("n1"), func(context.Context, *pb.Order) (*pb.Order, error) { return nil, nil }))
	must(t, required.Handle(c.Node("n1"), func(context.Context, *emptypb.Empty) (*pb.Legacy, error) { return nil, nil }))
	on(t, c, "n0", func(ctx context.Context, n *sim.Node) {
		got, _ := optional.Call(ctx, n, "n1", nil)
		wantEqual(t, got, &pb.Order{})
		_, err := required.Call(ctx, n, "n1", nil)
		wantError(t, err, "its response cannot be sent")
	})
}

func TestSimulatedHandlerRefusesInvalidRequests(t *testing.T) {
	c := startPair(t)
	must(t, hearsayproto.NewMethod[pb.Legacy, pb.Legacy]("legacy").Handle(c.Node("n1"), echo))
	must(t, hearsayproto.NewMethod[pb.Order, pb.Order]("order").Handle(c.Node("n1"), echo))
	on(t, c, "n0", func(ctx context.Context, n *sim.Node) {
		for _, call := range []struct{ method, request, want string }{
			{"legacy", "", "shop.v1.Legacy.id"},
			{"legacy", "\x23", "truncated"},
			{"order", strings.Repeat("\x12\x00", 4), "max_items"},
			{"order", strings.Repeat("\x2a\x01\x01", 10_000), "32 MiB of memory"},
		} {
			_, err := n.Call(ctx, call.method, []byte(call.request), "n1")
			wantError(t, err, call.want)
		}
	})
}

func TestSimulatedUpdateChangesAValueOrFailsWithoutEffect(t *testing.T) {
	rename := hearsayproto.NewUpdate("rename", func(item *sharded.Item[pb.Legacy], id *wrapperspb.StringValue) (*pb.Legacy, error) {
		before := proto.CloneOf(item.Value)
		item.Value.Id = &id.Value
		if id.Value == "" {
			item.Value.Id = nil
		}
		return before, nil
	})
	u := startUses[pb.Legacy](t, rename)
	on(t, u.Cluster, "n0", func(ctx context.Context, _ *sim.Node) {
		m, want := u.maps["n0"], fullLegacy()
		if err := m.Put(ctx, "k", want, 0); err != nil {
			t.Error(err)
		}
		_, err := rename.Call(ctx, m, "k", nil)
		wantError(t, err, "shop.v1.Legacy.id")
		before, _ := rename.Call(ctx, m, "k", wrapperspb.String("new"))
		wantEqual(t, before, want)
		after, _ := m.Get(ctx, "k")
		want.Id = new("new")
		wantEqual(t, after, want)
	})
}

func TestSimulatedMembersMixBothGenerators(t *testing.T) {
	c := startPair(t)
	own := &hearsayv1.MethodList{Methods: []hearsayv1.MethodDescription{{Name: "a", RequestSchema: []byte{1}}}}
	want := &pb.MethodList{Methods: []*pb.MethodDescription{{Name: "a", RequestSchema: []byte{1}}}}
	must(t, hearsay.NewMethod[hearsayv1.MethodList, hearsayv1.MethodList]("list").Handle(c.Node("n1"), echo))
	on(t, c, "n0", func(ctx context.Context, n *sim.Node) {
		got, _ := hearsayproto.NewMethod[pb.MethodList, pb.MethodList]("list").Call(ctx, n, "n1", want)
		wantEqual(t, got, want)
		_, err := hearsayproto.NewMethod[pb.Order, pb.Order]("list").Call(ctx, n, "n1", &pb.Order{Id: "1"})
		wantError(t, err, "methods as string instead of repeated message")
	})
	lists := subscribe(t, c, hearsayproto.NewTopic[pb.MethodList]("lists"))
	must(t, publish(t, c, topic.New[hearsayv1.MethodList]("lists"), own))
	wantEqual(t, (*lists)[0].Value, want)
	texts := subscribe(t, c, topic.New[wire.StringValue]("texts"))
	must(t, publish(t, c, hearsayproto.NewTopic[wrapperspb.StringValue]("texts"), wrapperspb.String("a")))
	if m := (*texts)[0]; m.Missed || m.Value.Value != "a" {
		t.Errorf("got %v", m)
	}
}

// testConflict sends a value to a handler and a subscriber that have the type Reader.
func testConflict[Reader, Writer any, R hearsayproto.Message[Reader], W hearsayproto.Message[Writer]](
	t *testing.T, value W, want string,
) {
	t.Helper()
	c := startPair(t)
	must(t, hearsayproto.NewMethod[Reader, Reader, R, R]("m").Handle(c.Node("n1"), echo))
	on(t, c, "n0", func(ctx context.Context, n *sim.Node) {
		_, err := hearsayproto.NewMethod[Writer, Writer, W, W]("m").Call(ctx, n, "n1", value)
		wantError(t, err, want)
	})
	got := subscribe(t, c, hearsayproto.NewTopic[Reader, R]("t"))
	must(t, publish(t, c, hearsayproto.NewTopic[Writer, W]("t"), value))
	if len(*got) != 1 || !(*got)[0].Missed {
		t.Errorf("%s: the subscriber has %v, want a notice", want, *got)
	}
}

func TestSimulatedReadersRefuseConflictsInGroupsAndExtensions(t *testing.T) {
	testConflict[pb.LegacyChanged, pb.Legacy](t, fullLegacy(), "line.price as sint32 instead of int32")
	extended := &pb.LegacyExtended{Id: new(""), Note: new(int32(1))}
	testConflict[pb.Legacy, pb.LegacyExtended](t, extended, "gift.v1.note as int32 instead of string")
	testConflict[pb.ParcelPrefixed, pb.Parcel](t, pb.Parcel_builder{Inner: &pb.Parcel{}}.Build(), "inner as group instead of message")
}

// reopen restarts the only member, and starts a map on its disk.
func reopen[T any](t *testing.T, c *sim.Cluster, declared sharded.Declaration[T]) (*sharded.Map[T], error) {
	n := c.Node("n0")
	n.Restart()
	must(t, c.Run(time.Second))
	group, err := quorum.Start(n, quorum.Config{Expect: 1})
	must(t, err)
	store, err := diskstore.OpenIn(n, declared.Name())
	must(t, err)
	return declared.Start(n, sharded.Config{Placement: placement.Config{Shards: 2, Copies: 1, Quorum: group}, Timeout: time.Minute}, store)
}

func startWithDisk(t *testing.T) *sim.Cluster {
	config := func(int) hearsay.Config { return hearsay.Config{DataDir: "data"} }
	c, err := sim.New(sim.Options{Nodes: 1, Seed: testenv.Seed(1), Config: config})
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestSimulatedStoreOpensWithEitherGeneratorButNoOtherType(t *testing.T) {
	c := startWithDisk(t)
	own, err := reopen(t, c, sharded.Declare[hearsayv1.MethodDescription]("m"))
	must(t, err)
	on(t, c, "n0", func(ctx context.Context, _ *sim.Node) {
		err = own.Put(ctx, "k", &hearsayv1.MethodDescription{Name: "a"}, 0)
	})
	must(t, err)
	other, err := reopen(t, c, hearsayproto.DeclareMap[pb.MethodDescription]("m"))
	must(t, err)
	on(t, c, "n0", func(ctx context.Context, _ *sim.Node) {
		got, _ := other.Get(ctx, "k")
		wantEqual(t, got, &pb.MethodDescription{Name: "a"})
	})
	_, err = reopen(t, c, hearsayproto.DeclareMap[raftpb.HardState]("m"))
	wantError(t, err, "field 1")

	c = startWithDisk(t)
	legacies, err := reopen(t, c, hearsayproto.DeclareMap[pb.Legacy]("m"))
	must(t, err)
	on(t, c, "n0", func(ctx context.Context, _ *sim.Node) { err = legacies.Put(ctx, "k", fullLegacy(), 0) })
	must(t, err)
	_, err = reopen(t, c, hearsayproto.DeclareMap[pb.LegacyChanged]("m"))
	wantError(t, err, "field 4.1")
}

func TestSimulatedTypeWithoutASchemaIsRefused(t *testing.T) {
	err := publish(t, startPair(t), hearsayproto.NewTopic[dynamicpb.Message]("t"), dynamicpb.NewMessage(fullLegacy().ProtoReflect().Descriptor()))
	wantError(t, err, "use a type of protoc-gen-go")
}
