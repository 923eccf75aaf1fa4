package admin

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/wire"
)

// topicWithFields returns the topic t, whose message has fields such as "STRING name". Its description takes two calls.
func topicWithFields(t *testing.T, fields ...string) topic.Topic[[]byte] {
	message := &descriptorpb.DescriptorProto{Name: new("User"), ReservedName: []string{strings.Repeat("x", 130<<10)}}
	for i, field := range fields {
		kind, name, _ := strings.Cut(field, " ")
		message.Field = append(message.Field, &descriptorpb.FieldDescriptorProto{
			Name: &name, Number: new(int32(i + 1)),
			Type: new(descriptorpb.FieldDescriptorProto_Type(descriptorpb.FieldDescriptorProto_Type_value["TYPE_"+kind])),
		})
	}
	set, err := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		{Name: new("user.proto"), Package: new("test"), Syntax: new("proto3"), MessageType: []*descriptorpb.DescriptorProto{message}},
	}})
	must(t, err)
	return topic.Encoded("t", string(set), "test.User")
}

// useTopic subscribes a node, and waits until the others know.
func useTopic[T any](t *testing.T, node *hearsay.Node, used topic.Topic[T]) {
	_, err := used.Subscribe(t.Context(), node)
	must(t, err)
	time.Sleep(5 * time.Second)
}

// requireLine checks the next line that is no notice.
func requireLine(t *testing.T, next func() (TopicMessage, error, bool), want string) {
	t.Helper()
	m, err, _ := next()
	for m.Missed {
		m, err, _ = next()
	}
	must(t, err)
	if line, err := m.MarshalJSON(); string(line) != want {
		t.Errorf("got %s, %v\nwant %s", line, err, want)
	}
}

func TestMessagesAreDecodedWithTheTypeOfTheirSender(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b", "c")
		next, _ := subscribed(t, clientOf(t, nodes[0]))
		useTopic(t, nodes[1], topicWithFields(t, "STRING other"))
		for _, c := range []struct {
			topic       topic.Topic[[]byte]
			value, want string
		}{
			{topicWithFields(t, "STRING name"), "\n\x01a", `"text":"\n\u0001a","decoded":{"name":"a"}`},
			{topic.Bytes("t"), "\n\x01a", `"text":"\n\u0001a"`},
			{topicWithFields(t, "STRING name", "BOOL on"), "\x10\x01", `"text":"\u0010\u0001","decoded":{"name":"","on":true}`},
			{topicWithFields(t, "SINT32 age"), "\x08\x81\x01", `"base64":"CIEB","decoded":{"age":-65}`},
			{topic.Encoded("t", "", "google.protobuf.Duration"), "\x10\xff\xff\xff\xff\x07", `"base64":"EP////8H"`}, // it has no JSON
			{topic.Encoded("t", "no schema", "test.User"), "\n\x01a", `"text":"\n\u0001a"`},
		} {
			publisher, err := c.topic.Publisher(nodes[2])
			must(t, err)
			must(t, publisher.Publish(new([]byte(c.value))))
			requireLine(t, next, `{"sender":"c",`+c.want+"}")
		}
	})
}

func TestMessageThatItsSenderDoesNotDescribeIsDecodedWithTheTypeOfAnotherMember(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b", "c")
		next, _ := subscribed(t, clientOf(t, nodes[0]))
		texts := topic.New[wire.StringValue]("t")
		publisher, err := texts.Publisher(nodes[2])
		must(t, err)
		useTopic(t, nodes[2], topicWithFields(t, "BOOL on")) // a member describes only its latest type
		useTopic(t, nodes[1], texts)
		must(t, publisher.Publish(&wire.StringValue{Value: "a"}))
		requireLine(t, next, `{"sender":"c","text":"\n\u0001a","decoded":"a"}`)
	})
}

func TestMemberDecodesMessagesByItsOwnNames(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "canary")
		useTopic(t, nodes[0], topicWithFields(t, "STRING name"))
		next, _ := subscribed(t, clientOf(t, nodes[0]))
		for _, c := range []struct {
			fields []string
			want   string
		}{
			{[]string{"STRING display_name", "BOOL on"}, `{"name":"a"}`},
			{[]string{"STRING name", "BOOL on"}, `{"name":"a"}`},
		} {
			publisher, err := topicWithFields(t, c.fields...).Publisher(nodes[1])
			must(t, err)
			time.Sleep(5 * time.Second)
			must(t, publisher.Publish(new([]byte("\n\x01a\x10\x01"))))
			requireLine(t, next, `{"sender":"canary","text":"\n\u0001a\u0010\u0001","decoded":`+c.want+"}")
		}
	})
}
