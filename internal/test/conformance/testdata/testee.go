// Command testee answers the requests of protobuf's conformance runner with the codec that the variable CODEC names.
// .ci/conformance builds it in a temporary module, beside the code that it has generated from the runner's schemas.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay/wire"
	"github.com/hearsay-gossip/hearsay/wire/wirejson"

	googleexplicit "conformance.test/google/explicit"
	googleimplicit "conformance.test/google/implicit"
	googleproto3 "conformance.test/google/proto3"
	explicit "conformance.test/hearsay/explicit"
	implicit "conformance.test/hearsay/implicit"
	"conformance.test/hearsay/proto3"
	"conformance.test/protocol"
)

// A codec holds one message, which each decoding replaces.
type codec interface {
	decode(encoded []byte) error
	decodeJSON(text []byte, ignoresUnknown bool) error
	encode() ([]byte, error)
	encodeJSON() ([]byte, error)
}

type google struct{ message proto.Message }

func (g google) decode(encoded []byte) error { return proto.Unmarshal(encoded, g.message) }
func (g google) encode() ([]byte, error)     { return proto.Marshal(g.message) }
func (g google) encodeJSON() ([]byte, error) { return protojson.Marshal(g.message) }

func (g google) decodeJSON(text []byte, ignoresUnknown bool) error {
	return protojson.UnmarshalOptions{DiscardUnknown: ignoresUnknown}.Unmarshal(text, g.message)
}

type generated interface {
	wirejson.Message
	Size() int
	Unmarshal([]byte) error
	UnmarshalWithin([]byte, *wire.Budget) error
}

type hearsay struct{ message generated }

func (h hearsay) decode(encoded []byte) error { return h.message.Unmarshal(encoded) }
func (h hearsay) encodeJSON() ([]byte, error) { return wirejson.Marshal(h.message) }

func (h hearsay) decodeJSON(text []byte, ignoresUnknown bool) error {
	return wirejson.Options{IgnoreUnknown: ignoresUnknown}.Unmarshal(text, h.message)
}

func (h hearsay) encode() ([]byte, error) {
	encoded := h.message.AppendTo(nil)
	if size := h.message.Size(); size != len(encoded) {
		return nil, fmt.Errorf("AppendTo has written %d bytes, but Size returns %d", len(encoded), size)
	}
	return encoded, nil
}

// reusing decodes into the memory of the message before, as gossip does.
type reusing struct{ hearsay }

func (r reusing) decode(encoded []byte) error {
	budget := wire.Limits{}.Budget(len(encoded))
	return r.message.UnmarshalWithin(encoded, &budget)
}

// codecsByType returns the codec with the given name for each message type that is not skipped.
func codecsByType(name string) map[string]codec {
	codecs := map[string]codec{}
	for theirs, ours := range map[proto.Message]generated{
		new(googleproto3.TestAllTypesProto3):   new(proto3.TestAllTypesProto3),
		new(googleimplicit.TestAllTypesProto3): new(implicit.TestAllTypesProto3),
		new(googleexplicit.TestAllTypesProto2): new(explicit.TestAllTypesProto2),
	} {
		c, ok := map[string]codec{
			"protobuf-go":     google{theirs},
			"hearsay":         hearsay{ours},
			"hearsay-reusing": reusing{hearsay{ours}},
		}[name]
		if !ok {
			log.Fatalf("there is no codec %q: run .ci/step conformance", name)
		}
		codecs[string(proto.MessageName(theirs))] = c
	}
	return codecs
}

func main() {
	codecs := codecsByType(os.Getenv("CODEC"))
	for {
		request, err := read(os.Stdin)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			log.Fatal(err)
		}
		if err := write(os.Stdout, answer(codecs, request)); err != nil {
			log.Fatal(err)
		}
	}
}

// read and write frame each message by its size.
func read(r io.Reader) (*protocol.ConformanceRequest, error) {
	var size uint32
	if err := binary.Read(r, binary.LittleEndian, &size); err != nil {
		return nil, err
	}
	encoded := make([]byte, size)
	if _, err := io.ReadFull(r, encoded); err != nil {
		return nil, err
	}
	request := new(protocol.ConformanceRequest)
	return request, proto.Unmarshal(encoded, request)
}

func write(w io.Writer, r *response) error {
	encoded, err := proto.Marshal(r)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(encoded))), encoded...))
	return err
}

type response = protocol.ConformanceResponse

func answer(codecs map[string]codec, request *protocol.ConformanceRequest) *response {
	c, ok := codecs[request.GetMessageType()]
	if !ok {
		return skipped("the generator refuses this message")
	}
	format := request.GetRequestedOutputFormat()
	if format != protocol.WireFormat_PROTOBUF && format != protocol.WireFormat_JSON {
		return skipped("hearsay does not write this format")
	}
	var err error
	switch payload := request.GetPayload().(type) {
	case *protocol.ConformanceRequest_ProtobufPayload:
		err = c.decode(payload.ProtobufPayload)
	case *protocol.ConformanceRequest_JsonPayload:
		ignoresUnknown := request.GetTestCategory() == protocol.TestCategory_JSON_IGNORE_UNKNOWN_PARSING_TEST
		err = c.decodeJSON([]byte(payload.JsonPayload), ignoresUnknown)
	default:
		return skipped("hearsay does not read this format")
	}
	if err != nil { // quoted, because a response must be UTF-8
		return &response{Result: &protocol.ConformanceResponse_ParseError{ParseError: fmt.Sprintf("%q", err)}}
	}
	result, err := encode(c, format)
	if err != nil {
		return &response{Result: &protocol.ConformanceResponse_SerializeError{SerializeError: fmt.Sprintf("%q", err)}}
	}
	return result
}

func encode(c codec, format protocol.WireFormat) (*response, error) {
	if format == protocol.WireFormat_JSON {
		text, err := c.encodeJSON()
		return &response{Result: &protocol.ConformanceResponse_JsonPayload{JsonPayload: string(text)}}, err
	}
	encoded, err := c.encode()
	return &response{Result: &protocol.ConformanceResponse_ProtobufPayload{ProtobufPayload: encoded}}, err
}

func skipped(reason string) *response {
	return &response{Result: &protocol.ConformanceResponse_Skipped{Skipped: reason}}
}
