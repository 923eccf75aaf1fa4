package main

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/hearsay-gossip/hearsay/hearsayproto"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	pb "github.com/hearsay-gossip/hearsay/internal/test/testpb"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/transport/udp"
)

// protobufService is a member with the map, the topic and the method "values" for a type of protoc-gen-go, beside an agent.
type protobufService[T any] struct {
	mapRig
	values *sharded.Map[T]
}

func withProtobufService[T any, P hearsayproto.Message[T]](t *testing.T, name string, agentFlags []string, test func(protobufService[T])) {
	runInBubble(t, name, func(t *testing.T, h host) {
		agent := h.startAgent(t, "agent", append([]string{"-set", "probe_interval=1s", "-set", "cluster=test"}, agentFlags...)...)
		s := protobufService[T]{mapRig: mapRig{fieldRig: &fieldRig{t, h, agent, agent.address}}}
		config := s.config("service")
		config.Transport = udp.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"), Insecure: true}
		var err error
		if s.node, err = h.Start(t.Context(), config); err != nil {
			t.Fatal(err)
		}
		defer s.node.Close()
		group, err := quorum.Start(s.node, quorum.Config{Expect: 1})
		if err != nil {
			t.Fatal(err)
		}
		s.values, err = hearsayproto.DeclareMap[T, P]("values").Start(s.node,
			sharded.Config{Placement: placement.Config{Shards: 4, Copies: 1, Quorum: group}}, nil)
		echo := func(_ context.Context, request *T) (*T, error) { return request, nil }
		if err := errors.Join(err, hearsayproto.NewMethod[T, T, P, P]("values").Handle(s.node, echo)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		test(s)
	})
}

func (s protobufService[T]) wantStored(key string, want proto.Message) {
	s.Helper()
	if got, err := s.values.Get(testenv.Context(s), key); err != nil || !proto.Equal(any(got).(proto.Message), want) {
		s.Errorf("the service reads %q as %v, %v, want %v", key, got, err, want)
	}
}

// testProtobufJSON checks each command with a value and its JSON.
func testProtobufJSON[T any, P hearsayproto.Message[T]](t *testing.T, value P, text string) {
	withProtobufService[T, P](t, string(value.ProtoReflect().Descriptor().Name()), nil, func(s protobufService[T]) {
		s.want("put values k "+text, exitDone)
		s.wantStored("k", value)
		s.want("get values k", exitDone, text)
		export := s.want("export values", exitDone, text)
		if strings.Contains(export, `"encoded"`) {
			s.Errorf("the JSON has lost something: %s", export)
		}
		s.want("delete values k", exitDone)
		s.given(export).want("import values -", exitDone, "1 written")
		s.wantStored("k", value)

		requireAll(s.T, s.h.mustRun(s.T, "call", "values", text, "-member", "service", "-admin", s.address), text)

		reader := s.h.begin(s.T, "subscribe", "values", "-admin", s.address)
		publisher, err := hearsayproto.NewTopic[T, P]("values").Publisher(s.node)
		if err != nil {
			s.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if err := publisher.Publish(value); err != nil {
			s.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		requireAll(s.T, reader.printed.String(), "service: "+text)
	})
}

func TestMessagesOfProtocGenGoAreJSON(t *testing.T) {
	const order = `{"id":"tea","items":[],"parts":{},"placed":null,"amounts":["1"],"replaces":null,"flags":{},"bundle":[]}`
	tea := &pb.Order{Id: "tea", Amounts: []int64{1}}
	testProtobufJSON(t, tea, order)

	legacy := &pb.Legacy{Id: new(""), Size: pb.Legacy_LARGE.Enum(), Line: []*pb.Legacy_Line{{Price: new(int32(-3))}}, Codes: []int32{1, 2}}
	proto.SetExtension(legacy, pb.E_Note, "")
	proto.SetExtension(legacy, pb.E_Gifts, []*pb.Order{tea})
	testProtobufJSON(t, legacy,
		`{"id":"","count":null,"size":"LARGE","line":[{"price":-3}],"codes":[1,2],"[gift.v1.gifts]":[`+order+`],"[gift.v1.note]":""}`)

	const light = `{"weight":0,"inner":null,"named":{},"label":null,"order":null,"stack":[],"stamps":[]}`
	inner := pb.Parcel_builder{Weight: new(int32(0))}.Build()
	stamps := []*pb.Parcel_Stamp{pb.Parcel_Stamp_builder{Cents: new(int32(5))}.Build()}
	testProtobufJSON(t, pb.Parcel_builder{Inner: inner, Named: map[string]*pb.Parcel{"a": inner}, Stamps: stamps}.Build(),
		`{"weight":null,"inner":`+light+`,"named":{"a":`+light+`},"label":null,"order":null,"stack":[],"stamps":[{"cents":5}]}`)

	testProtobufJSON(t, &descriptorpb.DescriptorProto_ReservedRange{Start: new(int32(1))}, `{"start":1,"end":null}`)
}

func TestJSONKeepsTheRulesOfProto2(t *testing.T) {
	folder := t.TempDir()
	const announced = `syntax = "proto2"; package shop.v1; import "hearsay/v1/annotations.proto";
		message Legacy { option (hearsay.v1.message).topic = "values"; required string id = 1; }`
	if err := os.WriteFile(filepath.Join(folder, "legacy.proto"), []byte(announced), 0o600); err != nil {
		t.Fatal(err)
	}
	withProtobufService(t, "Legacy", []string{"-schema", folder}, func(s protobufService[pb.Legacy]) {
		s.want("put values k {}", exitUsage, "shop.v1.Legacy.id", `such as {"id":null`)
		s.given(`{"key":"k","encoded":"EAE="}`).want("import values - -dry-run", exitFailure, "shop.v1.Legacy.id is required")
		s.h.requireFailure(s.T, exitUsage, "shop.v1.Legacy.id", "call", "values", "{}", "-admin", s.address)

		// JSON has no form for such a string, but a backup keeps it.
		binary := &pb.Legacy{Id: new("\xff")}
		if err := s.values.Put(testenv.Context(s), "k", binary, 0); err != nil {
			s.Fatal(err)
		}
		export := s.want("export values", exitDone, `"encoded"`)
		s.want("delete values k", exitDone)
		s.given(export).want("import values -", exitDone, "1 written")
		s.wantStored("k", binary)

		messages, err := hearsayproto.NewTopic[pb.Legacy]("values").Subscribe(testenv.Context(s), s.node)
		if err != nil {
			s.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		s.h.requireFailure(s.T, exitFailure, `an empty one is {"id":null}`, "publish", "values", "-admin", s.address)
		s.h.mustRun(s.T, "publish", "values", `{"id":"a"}`, "-admin", s.address)
		for m := range messages {
			if m.Value.GetId() != "a" {
				s.Errorf("the service gets %v", m)
			}
			break
		}
	})
}
