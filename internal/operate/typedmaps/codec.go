package typedmaps

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/mapcalls"
	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
)

// Codec converts the values of a map to and from JSON, by one version of their schema. JSON cannot have the fields that this
// version lacks, so an entry keeps its encoded value whenever JSON would lose something. A Codec is immutable.
type Codec struct {
	schema *messagejson.Schema
	// value is a field whose type is the map's message, because package messagejson converts the values of fields.
	value *dynamic.Field
}

func newCodec(s Schema) (*Codec, error) {
	schema, err := messagejson.Parse(string(s.Set))
	if err != nil {
		return nil, err
	}
	t := schema.Type(s.Type)
	if t == nil {
		return nil, fmt.Errorf("the schema does not describe %.200q", s.Type)
	}
	return &Codec{schema, &dynamic.Field{Kind: dynamic.KindMessage, Type: t}}, nil
}

func (c *Codec) typeName() string { return c.value.Type.Name }

func (c *Codec) types() *layout.Message { return layout.Parse(c.schema.Set, c.typeName()) }

// description undoes newCodec.
func (c *Codec) description() Schema { return Schema{c.typeName(), []byte(c.schema.Set)} }

// withValue gives an entry the Value for its Encoded, and drops the latter unless that would lose something.
func (c *Codec) withValue(e Entry) Entry {
	message, err := c.value.Type.Decode(e.Encoded)
	if err == nil {
		e.Value, err = c.schema.ToJSON(c.value, message)
	}
	var again []byte
	if err == nil {
		// It can be longer than the stored encoding, which may omit zero values in map entries.
		again, err = c.schema.EncodeJSON(c.value.Type, e.Value, 2*mapcalls.MaxValueBytes)
	}
	if err != nil {
		e.Value = nil
		e.Error = err.Error()
		return e
	}
	// Encoders differ in the order of oneofs and of the entries of map fields. Any other difference counts as a loss.
	if byteCounts(again) == byteCounts(e.Encoded) {
		e.Encoded = nil
	}
	return e
}

func byteCounts(encoded []byte) (counts [256]int32) {
	for _, b := range encoded {
		counts[b]++
	}
	return counts
}

func checkValueSize(encoded []byte) error {
	if len(encoded) > mapcalls.MaxValueBytes {
		return fmt.Errorf("the encoded value has %d bytes: use up to %d", len(encoded), mapcalls.MaxValueBytes)
	}
	return nil
}

func (c *Codec) fromJSON(text []byte) ([]byte, error) {
	encoded, err := c.schema.EncodeJSON(c.value.Type, text, mapcalls.MaxValueBytes)
	if err != nil {
		return nil, fmt.Errorf("the value is not a valid %s: %w", c.typeName(), err)
	}
	return notNil(encoded), nil
}

// encode returns the encoded value of an entry. If that has both forms, they must agree, so that no edit is ignored.
func (c *Codec) encode(e Entry) ([]byte, error) {
	switch {
	case e.Value == nil && e.Encoded == nil:
		return nil, errors.New(`the value is missing: give "value"`)
	case e.Value == nil:
		return e.Encoded, nil
	case e.Encoded == nil:
		return c.fromJSON(e.Value)
	}
	if err := checkValueSize(e.Encoded); err != nil {
		return nil, err
	}
	shown := c.withValue(Entry{Encoded: e.Encoded}).Value
	if bytes.Equal(shown, e.Value) {
		return e.Encoded, nil
	}
	given, err := c.fromJSON(e.Value)
	if err != nil {
		return nil, err
	}
	if known, err := c.fromJSON(shown); err != nil || !bytes.Equal(given, known) {
		return nil, errors.New(`"value" and "encoded" differ: remove "value" to restore the exported value, ` +
			`or remove "encoded" to write only the fields that you see`)
	}
	return e.Encoded, nil
}

// record checks an entry as the map would, and returns it as members send it.
func (c *Codec) record(e Entry) (r mapsv1.Record, err error) {
	if err := e.check(); err != nil {
		return r, err
	}
	r.Key = e.Bytes()
	r.Message, err = c.encode(e)
	if err != nil {
		return r, err
	}
	if err := checkValueSize(r.Message); err != nil {
		return r, err
	}
	if _, err := c.value.Type.Decode(r.Message); err != nil {
		return r, fmt.Errorf("the value is not a valid %s: %w", c.typeName(), err)
	}
	r.Expires, r.TTL, err = e.expiry()
	return r, err
}
