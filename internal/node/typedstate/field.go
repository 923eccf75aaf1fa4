package typedstate

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/node/fieldstore"
)

// field is a field of cluster state, as some members describe it.
type field struct {
	*fieldstore.Field
	schema  *messagejson.Schema
	members []string
	// isOwn reports whether the node itself is among the members.
	isOwn bool
}

func (f *field) fullName() string { return f.Message + "." + f.Name }

// isSupported reports whether a Handle can apply the options. Those of a later release may be unknown.
func (f *field) isSupported() bool {
	by, expires := f.Inner(f.By), f.Inner(f.Expires)
	switch {
	case f.Value().IsRepeated, f.Merge > dynamic.MergeSum:
		return false
	case f.Merge == dynamic.MergeSum && f.Value().Kind.Plain() != dynamic.KindInt64:
		return false
	case f.By != "" && (by == nil || by.IsRepeated):
		return false
	}
	return f.Expires == "" || expires != nil && !expires.IsRepeated && expires.TypeName() == dynamic.TimestampName
}

// rules has what two descriptions of a field must agree on, apart from the type of the value.
type rules struct {
	id          fieldstore.FieldID
	key         dynamic.Kind
	merge       dynamic.Merge
	by, expires uint32
}

func (f *field) rules() rules {
	r := rules{id: f.ID(), merge: f.Merge}
	if key := f.Key(); key != nil {
		r.key = key.Kind.Plain()
	}
	if by := f.Inner(f.By); by != nil {
		r.by = by.Number
	}
	if expires := f.Inner(f.Expires); expires != nil {
		r.expires = expires.Number
	}
	return r
}

// includes reports whether f reads all that another description reads, and in the same way.
func (f *field) includes(other *field) bool {
	return f.rules() == other.rules() && f.Value().Reads(other.Value())
}

// widest returns the descriptions that no other includes, each with the members of those that it includes, and the
// lowest of their limits max_bytes. Among equals, the first wins. There are several only if members disagree.
func widest(all []*field) (kept []*field) {
	for _, f := range all {
		if !slices.ContainsFunc(kept, func(k *field) bool { return k.includes(f) }) {
			kept = append(slices.DeleteFunc(kept, f.includes), f)
		}
	}
	for i, k := range kept {
		kept[i] = k.combinedWith(k.included(all))
	}
	return kept
}

// included returns the descriptions that f includes.
func (f *field) included(all []*field) []*field {
	return slices.DeleteFunc(slices.Clone(all), func(other *field) bool { return !f.includes(other) })
}

// extendedBy returns f, or a description that only adds to its JSON: in a rollout, the one with the new fields.
func (f *field) extendedBy(all []*field) *field {
	for _, other := range all {
		if other.rules() == f.rules() && other.Value().Extends(f.Value()) && !f.includes(other) {
			f = other
		}
	}
	return f
}

// combinedWith lists the field's own members first, so that the first one selects this very description.
func (f *field) combinedWith(all []*field) *field {
	stored := &fieldstore.Field{Field: new(*f.Field.Field), Set: f.Set, Message: f.Message}
	combined := &field{stored, f.schema, slices.Clone(f.members), f.isOwn}
	for _, other := range all {
		if other == f {
			continue
		}
		combined.members = append(combined.members, other.members...)
		if other.MaxBytes != 0 && (combined.MaxBytes == 0 || other.MaxBytes < combined.MaxBytes) {
			combined.MaxBytes = other.MaxBytes
		}
	}
	return combined
}

func (f *field) info() FieldInfo {
	info := FieldInfo{
		Name: f.fullName(), TypeID: f.ID().Type, Number: f.Number, Status: StatusUsed, ValueType: f.Value().TypeName(),
		Merge: f.Merge.String(), By: f.By, Expires: f.Expires, MaxBytes: f.MaxBytes, Members: f.members,
	}
	if key := f.Key(); key != nil {
		info.KeyType = key.TypeName()
	}
	return info
}

// summary tells a description from the others in an error.
func (f *field) summary() string {
	info := f.info()
	return fmt.Sprintf("%s %s = %d [%s] on %s", info.Type(), f.Name, f.Number, info.Rules(), someOf(f.members))
}

func (f *field) parseKey(text *string) (any, error) {
	switch {
	case f.Key() == nil && text == nil:
		return nil, nil
	case f.Key() == nil:
		return nil, errorf(ErrBadRequest, "%s is not a map: leave out the key", f.fullName())
	case text == nil:
		return nil, errorf(ErrBadRequest, "%s is a map: give a key too", f.fullName())
	}
	key, err := f.keyFor(*text)
	if err != nil {
		return nil, errorf(ErrBadRequest, "invalid key for %s: %v", f.fullName(), err)
	}
	return key, nil
}

// keyFor returns the key of a map for its text. A key has only one text, which is that of fmt.Sprint.
func (f *field) keyFor(text string) (any, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("it is not valid UTF-8")
	}
	if f.Key().Kind == dynamic.KindString {
		return text, nil
	}
	key, err := f.schema.FromJSON(f.Key(), []byte(text))
	if err == nil && fmt.Sprint(key) != text {
		return nil, fmt.Errorf("got %.60q: give %v", text, key)
	}
	return key, err
}

// entryOf returns a row as JSON.
func (f *field) entryOf(row fieldstore.Row) (e Entry) {
	if row.Key != nil {
		e.Key = new(fmt.Sprint(row.Key))
	}
	var err error
	switch {
	case row.Value == nil:
		e.Error = "it was written with another type or rule"
	case f.Merge == dynamic.MergeSum: // a number, like the counters of hearsay kv
		e.Value = fmt.Append(nil, row.Value)
	default:
		if e.Value, err = f.schema.ToJSON(f.Value(), row.Value); err != nil {
			e.Error = err.Error()
		}
	}
	return e
}
