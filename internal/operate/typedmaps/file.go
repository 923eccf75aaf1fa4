package typedmaps

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/jsonobjects"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
)

// An export has one JSON object in each line: a header, an Entry for each key, and a trailer that counts them. The header has
// the schema of the values, so an import gives each field its original number, even after it was renamed or removed.
//
// A file that a person has written has only entries, and is read by the map's present schema.

const (
	fileFormat  = "hearsay-map"
	fileVersion = 1
	// maxObjectBytes allows for the largest JSON of a value, with its encoding and its key.
	maxObjectBytes = 16 << 20
	// entryRemedy ends the errors for JSON of another shape.
	entryRemedy = `write each entry like {"key":"a","value":…}, with "expires" or "ttl" if it expires`
)

type header struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	// Map lets an import accept a renamed type.
	Map string `json:"map"`
	Schema
}

type trailer struct {
	Keys int `json:"keys"`
}

// FileWriter writes an export, with one Write for each call.
type FileWriter struct {
	w     io.Writer
	codec *Codec
	// Keys counts the entries so far.
	Keys int
}

// BeginFile writes the header for the map with a name.
func BeginFile(w io.Writer, name string, codec *Codec) (*FileWriter, error) {
	_, err := w.Write(Line(header{fileFormat, fileVersion, name, codec.description()}))
	return &FileWriter{w: w, codec: codec}, err
}

// Add writes an entry that has Encoded.
func (f *FileWriter) Add(e Entry) error {
	f.Keys++
	e.Version = 0
	_, err := f.w.Write(Line(f.codec.withValue(e)))
	return err
}

// End writes the trailer, without which ReadFile refuses the export.
func (f *FileWriter) End() error {
	_, err := f.w.Write(Line(trailer{f.Keys}))
	return err
}

// fileReader interprets the objects of a file.
type fileReader struct {
	// own has the schema of the map.
	own *Codec
	// exported has the schema of the header. It is nil without a header.
	exported *Codec
	// name is that of the map.
	name string
	// checkType compares the field types of a value in those two schemas, if there is a header.
	checkType func(encoded []byte) error
	// keys counts the entries so far.
	keys int
	// hasEnded is true after the trailer.
	hasEnded bool
}

// ReadFile checks each entry of a file for the map with a name and a codec, and passes it on with Encoded in place of Value. It keeps one
// entry in memory. A fault of the file is reported with its line, and an error of use as it is.
func ReadFile(r io.Reader, name string, codec *Codec, use func(Entry) error) error {
	in := bufio.NewReader(r)
	if err := refuseOtherFormats(in); err != nil {
		return err
	}
	objects := jsonobjects.NewReader(in, maxObjectBytes)
	file := fileReader{own: codec, name: name}
	for {
		object, err := objects.Next()
		if err == io.EOF {
			break
		}
		var e *Entry
		if err == nil {
			e, err = file.read(object)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", objects.Line(), withSyntaxRemedy(err))
		}
		if e == nil {
			continue
		}
		if err := use(*e); err != nil {
			return err
		}
	}
	switch {
	case file.exported != nil && !file.hasEnded:
		return fmt.Errorf("line %d: the export is truncated after %d keys: use another copy, or export again", objects.Line(), file.keys)
	case file.exported == nil && file.keys == 0 && !objects.IsArray(): // as after an export that has failed
		return errors.New("the file is empty: " + entryRemedy)
	}
	return nil
}

// refuseOtherFormats fails for the binary files that are likely to be tried.
func refuseOtherFormats(in *bufio.Reader) error {
	const binaryExport, gzip = "hearsay map\n", "\x1f\x8b"
	switch head, err := in.Peek(len(binaryExport)); {
	case err != nil && err != io.EOF:
		return err
	case string(head) == binaryExport:
		return errors.New("this is a binary file of Map.Export of release 0.6 or before: pass it to Map.Import in the service")
	case bytes.HasPrefix(head, []byte(gzip)):
		return errors.New("the file is compressed: unpack it with gunzip")
	}
	return nil
}

// withSyntaxRemedy completes the errors of package jsonobjects.
func withSyntaxRemedy(err error) error {
	switch {
	case errors.Is(err, jsonobjects.ErrNoObject):
		return fmt.Errorf("%w: %s", err, entryRemedy)
	case errors.Is(err, jsonobjects.ErrTooLarge):
		return fmt.Errorf("%w, with more than %d MiB: %s", err, maxObjectBytes>>20, entryRemedy)
	case errors.Is(err, jsonobjects.ErrNotUTF8):
		return fmt.Errorf(`%w: save the file as UTF-8, and give a binary key as "key_base64"`, err)
	}
	return err
}

// read returns the entry in an object, or nil for a header or trailer.
func (f *fileReader) read(object jsonobjects.Object) (*Entry, error) {
	fields := object.Fields
	_, hasKey := fields["key"]
	switch {
	case f.hasEnded:
		return nil, errors.New("more follows the last line of the export: import that as a file of its own")
	case fields["format"] != nil && !hasKey:
		return nil, f.begin(object.Text)
	case fields["keys"] != nil && len(fields) == 1:
		return nil, f.end(object.Text)
	}
	e, err := entryOf(fields)
	if err != nil {
		return nil, err
	}
	if err := f.encode(e); err != nil {
		return nil, fmt.Errorf("key %.200q: %w", e.Bytes(), err)
	}
	f.keys++
	return e, nil
}

func (f *fileReader) begin(text []byte) error {
	var h header
	switch err := json.Unmarshal(text, &h); {
	case h.Format != fileFormat:
		return errors.New("this is not the export of a map: " + entryRemedy)
	case h.Version > fileVersion:
		return fmt.Errorf("the export has the format %d, which this version cannot read: run the version that has written it", h.Version)
	case err != nil || h.Version != fileVersion:
		return errors.New("the first line of the export is damaged: use another copy, or export again")
	case f.keys > 0 || f.exported != nil:
		return errors.New("an export begins in the middle of the file: import it as a file of its own")
	}
	checkType, err := backupfile.Map{Name: h.Map, Type: h.Type, Schema: h.Set}.Fits(f.name, f.own.typeName(), f.own.types())
	if err != nil {
		return fmt.Errorf("%w, or remove its first and last line to import the fields by their names", err)
	}
	codec, err := newCodec(h.Schema)
	if err != nil {
		return fmt.Errorf("%w: use another copy, or export again", err)
	}
	f.exported, f.checkType = codec, checkType
	return nil
}

func (f *fileReader) end(text []byte) error {
	var t trailer
	switch err := json.Unmarshal(text, &t); {
	case err != nil:
		return errors.New(`"keys" is not the count at the end of an export: ` + entryRemedy)
	case f.exported == nil:
		return errors.New("this is the last line of an export whose first line is missing: use another copy, or remove this line too")
	case t.Keys != f.keys:
		return fmt.Errorf(`the export had %d keys, and the file has %d: use another copy, or if you have edited it, `+
			`change this line to {"keys":%[2]d}`, t.Keys, f.keys)
	}
	f.hasEnded = true
	return nil
}

// encode checks an entry, and replaces its Value by Encoded.
func (f *fileReader) encode(e *Entry) error {
	encoded, err := cmp.Or(f.exported, f.own).encode(*e)
	switch {
	case err != nil && f.exported != nil: // an edit may have added a field that is newer than the export
		var ownErr error
		encoded, ownErr = f.own.encode(*e)
		if ownErr != nil {
			return err
		}
	case err != nil:
		return err
	case f.exported != nil:
		if err := f.checkType(encoded); err != nil {
			return fmt.Errorf("%w: remove its first and last line to import the fields by their names", err)
		}
	}
	*e = Entry{Key: e.Key, Encoded: encoded, Expires: e.Expires, TTL: e.TTL}
	_, err = f.own.record(*e)
	return err
}

// entryOf takes only the exact names. Consul, for example, writes "Value" with base64, which would pass for a string.
func entryOf(fields map[string]json.RawMessage) (*Entry, error) {
	e := &Entry{}
	targets := map[string]any{
		"key": &e.Text, "key_base64": &e.Binary, "encoded": &e.Encoded, "error": &e.Error, "expires": &e.Expires, "ttl": &e.TTL,
		"version": new(string), // as in the output of a listing
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		switch text := fields[name]; {
		case name == "value":
			e.Value = text
		case targets[name] == nil:
			return nil, fmt.Errorf("an entry has no field %.100q: %s", name, entryRemedy)
		case text[0] != '"' && string(text) != "null":
			return nil, fmt.Errorf("%q is %.60s: give a string in double quotes", name, text)
		default:
			if err := json.Unmarshal(text, targets[name]); err != nil {
				return nil, fmt.Errorf("%q is %.60s: give base64 with padding", name, text)
			}
		}
	}
	return e, e.check()
}
