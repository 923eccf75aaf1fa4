package typedstate

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/private"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// ClientOf returns the Client of an *admin.Client.
func ClientOf(client private.Owner[Client]) Client { return private.Of(client) }

// Client reaches the Service of a node through its admin API. Its errors are those of admin.Client.
type Client interface {
	// Catalog lists the fields. With isLocal, the node calls no other member.
	Catalog(ctx context.Context, isLocal bool) (Catalog, error)
	// Get returns one value.
	Get(ctx context.Context, q Query) (Entry, error)
	// Entries yields the keys of a field. An error ends the loop.
	Entries(ctx context.Context, q Query) iter.Seq2[Entry, error]
	// Changes follows a field until ctx is done, or an error ends the loop.
	Changes(ctx context.Context, q Query) iter.Seq2[Entry, error]
	// Write changes one key.
	Write(ctx context.Context, w Write, wait Wait) (Result, error)
	// Clear removes keys that no member uses.
	Clear(ctx context.Context, c Clearing, wait Wait) (Result, error)
}

// Wait has the arguments of admin.Client.WriteKV that make it wait for other members.
type Wait struct {
	Members int
	Timeout time.Duration
}

// Catalog lists the fields that members describe, or that have keys.
type Catalog struct {
	// Fields is sorted by message and number. A field appears once for each of its conflicting descriptions.
	Fields []FieldInfo `json:"fields"`
	Gaps   []Gap       `json:"gaps,omitempty"`
}

// Gap is a reason why some members may use fields that are not described.
type Gap struct {
	Members []string `json:"members"`
	Reason  string   `json:"reason"`
}

// String returns the members and the reason.
func (g Gap) String() string { return someOf(g.Members) + ": " + g.Reason }

// Status says what the members' schemas say about a field.
type Status string

// The statuses.
const (
	StatusUsed Status = "used"
	// StatusConflict: no description of the field includes all the others.
	StatusConflict Status = "conflict"
	// StatusDropped: all who describe the message do so without the field.
	StatusDropped Status = "dropped"
	// StatusUnknown: nobody describes the field, and somebody may use it.
	StatusUnknown Status = "unknown"
)

// FieldInfo describes a field.
type FieldInfo struct {
	// Name is like app.v1.Control.flags. It has numbers in place of unknown names.
	Name   string `json:"name"`
	TypeID uint32 `json:"type"`
	Number uint32 `json:"number"`
	Status Status `json:"status"`
	Keys   int    `json:"keys"`

	// The rest is empty without a description.
	KeyType   string   `json:"key_type,omitempty"`
	ValueType string   `json:"value_type,omitempty"`
	Merge     string   `json:"merge,omitempty"`
	By        string   `json:"by,omitempty"`
	Expires   string   `json:"expires,omitempty"`
	MaxBytes  int      `json:"max_bytes,omitempty"`
	Members   []string `json:"members,omitempty"`
}

// Type returns the type as a schema writes it.
func (f FieldInfo) Type() string {
	if f.KeyType != "" {
		return fmt.Sprintf("map<%s,%s>", f.KeyType, f.ValueType)
	}
	return f.ValueType
}

// Rules returns the options of the field in a few words.
func (f FieldInfo) Rules() string {
	text := f.Merge
	if f.By != "" {
		text += ",by=" + f.By
	}
	if f.Expires != "" {
		text += ",expires=" + f.Expires
	}
	if f.MaxBytes != 0 {
		text += fmt.Sprint(",max_bytes=", f.MaxBytes)
	}
	return text
}

// Target names a field, and perhaps one of its keys.
type Target struct {
	// Field is MESSAGE.FIELD. The package may be left out, and both may be numbers.
	Field string  `json:"field"`
	Key   *string `json:"key,omitempty"`
	// Member chooses the description of one member.
	Member string `json:"member,omitempty"`
	// IsLocal uses only the descriptions of the node itself, which then calls nobody.
	IsLocal bool `json:"-"`
}

// Entry is a key with its value, or a line of the changes.
type Entry struct {
	// Key is nil if the field is not a map, or the key has another type.
	Key   *string         `json:"key,omitempty"`
	Value json.RawMessage `json:"value,omitempty"`
	// Error says why there is no Value.
	Error   string `json:"error,omitempty"`
	Removed bool   `json:"removed,omitempty"`
	// Complete follows the keys that existed when the changes began.
	Complete bool `json:"complete,omitempty"`
}

// Line returns the entry as a line of JSON. Unlike json.Marshal, it leaves <, > and & readable.
func (e Entry) Line() []byte {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(e); err != nil {
		panic("BUG: a value is not JSON: " + err.Error())
	}
	return line.Bytes()
}

// Write changes one key. It has one of Set, Add and Remove.
type Write struct {
	Target
	Set    json.RawMessage `json:"set,omitempty"`
	Add    *int64          `json:"add,omitempty"`
	Remove bool            `json:"remove,omitempty"`
}

// Clearing removes the keys of a field or a message that no member uses.
type Clearing struct {
	Name string `json:"name"`
	// Unreadable instead removes the keys of a field in use that have an earlier type or rule.
	Unreadable bool `json:"unreadable,omitempty"`
	// Force goes ahead although it is unknown whether some members use the keys.
	Force bool `json:"force,omitempty"`
}

// Result is the effect of a Write or a Clearing.
type Result struct {
	Outcome fieldstore.Outcome `json:"outcome"`
	// Cleared counts the keys that a Clearing has removed.
	Cleared int `json:"cleared,omitempty"`
}
