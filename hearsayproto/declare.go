package hearsayproto

import (
	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/topic"
)

// Message is a pointer to a message of type T that protoc-gen-go has generated.
type Message[T any] interface {
	*T
	proto.Message
}

// DeclareMap returns the declaration of a map, for app.Map or [sharded.Declaration.Start]. Give only the first type argument.
// The name cannot change once a store exists.
func DeclareMap[T any, Pointer Message[T]](name string) sharded.Declaration[T] {
	return private.Of(new(sharded.Declaration[T])).Declare(name, codecOf[T, Pointer]())
}

// NewUpdate is [sharded.NewUpdate] for a request and a response of protoc-gen-go. The map's values can be of either generator.
// It needs no type arguments.
func NewUpdate[T, Request, Response any, RequestPointer Message[Request], ResponsePointer Message[Response]](
	name string, apply func(item *sharded.Item[T], request *Request) (*Response, error),
) sharded.Update[T, Request, Response] {
	request, response := codecOf[Request, RequestPointer](), codecOf[Response, ResponsePointer]()
	return private.Of(new(sharded.Update[T, Request, Response])).New(name, apply, request, response)
}

// NewTopic is [topic.New] for a message of protoc-gen-go. Give only the first type argument.
func NewTopic[T any, Pointer Message[T]](name string) topic.Topic[T] {
	return private.Of(new(topic.Topic[T])).New(name, codecOf[T, Pointer]())
}

// NewMethod is [hearsay.NewMethod] for a request and a response of protoc-gen-go. Give only the first two type arguments.
func NewMethod[Request, Response any, RequestPointer Message[Request], ResponsePointer Message[Response]](
	name string,
) hearsay.Method[Request, Response] {
	request, response := codecOf[Request, RequestPointer](), codecOf[Response, ResponsePointer]()
	return private.Of(new(hearsay.Method[Request, Response])).New(name, request, response)
}
