package gateway

import (
	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// maxName is the length in bytes of the longest name from a message that the gateway stores.
const maxName = 256

var (
	errStranger = status.Error(codes.FailedPrecondition, "hearsay shows no available member with this actor system")
	errBatch    = status.Error(codes.InvalidArgument, "malformed batch of messages")
)

// receiver serves the streams on which actor systems send to a gateway.
type receiver struct {
	remote.UnimplementedRemotingServer
	gateway *Gateway
}

// Receive serves the stream of one peer. A system that the gateway does not know yet keeps its messages, and tries again.
func (r *receiver) Receive(stream remote.Remoting_ReceiveServer) error {
	g := r.gateway
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	p := g.peer(first.GetConnectRequest().GetServerConnection().GetSystemId())
	if p == nil {
		return errStranger
	}
	accepted := &remote.RemoteMessage_ConnectResponse{ConnectResponse: &remote.ConnectResponse{MemberId: g.presentID()}}
	if err := stream.Send(&remote.RemoteMessage{MessageType: accepted}); err != nil {
		return err
	}
	var to string // the ID of the gateway in the last request
	for {
		message, err := stream.Recv()
		if err != nil {
			return err
		}
		if g.peer(p.system) != p { // its values were removed, so this stream cannot continue them
			return errStranger
		}
		batch := message.GetMessageBatch()
		for _, envelope := range batch.GetEnvelopes() {
			request, sender, err := unpack(batch, envelope)
			if err != nil {
				return err
			}
			if request == nil {
				continue
			}
			if request.FromMemberId != to {
				to = request.FromMemberId
				g.begin(p, request)
			}
			g.merge(request.State)
			if sender != nil {
				p.answer(sender)
			}
		}
	}
}

// unpack returns the request in an envelope, and the actor that waits for an answer, without its address. Each can be
// nil: a gateway also receives answers and broadcast events.
func unpack(batch *remote.MessageBatch, e *remote.MessageEnvelope) (request *cluster.GossipRequest, sender *actor.PID, err error) {
	typeIndex, senderNumber := int(e.GetTypeId()), int(e.GetSender())
	if typeIndex < 0 || typeIndex >= len(batch.TypeNames) || senderNumber < 0 || senderNumber > len(batch.Senders) {
		return nil, nil, errBatch
	}
	if batch.TypeNames[typeIndex] != string(proto.MessageName(request)) {
		return nil, nil, nil
	}
	request = new(cluster.GossipRequest)
	if proto.Unmarshal(e.GetMessageData(), request) != nil {
		return nil, nil, errBatch
	}
	if senderNumber > 0 {
		sender = &actor.PID{Id: batch.Senders[senderNumber-1].GetId(), RequestId: e.SenderRequestId}
		if len(sender.Id) > maxName {
			return nil, nil, errBatch
		}
	}
	return request, sender, nil
}
