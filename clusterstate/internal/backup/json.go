package backup

import (
	"errors"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/basics/jsonobjects"
)

// Header is the first line of a Backup, and Trailer its last. Both are format strings: Header takes Version, the
// version of the backup format, and Trailer takes the number of entries.
const (
	Header  = `{"` + headerField + `":%d}` + "\n"
	Trailer = `{"` + trailerField + `":%d}` + "\n"
	Version = 1

	headerField  = "hearsay_backup"
	trailerField = "total_entries"
	// exportField takes the place of headerField in an Export.
	exportField = "hearsay_export"
)

// maxObjectBytes is enough for the largest entry with an escape for each byte.
const maxObjectBytes = 8 * ledger.MaxEntryBytes

var errCutShort = fmt.Errorf("%w: it ends too early", ErrIncomplete)

// textReader reads the JSON formats for Reader.Read. It tells the format from the first object, and checks that a header
// has its trailer, and all entries in between. json_entry.go converts each entry.
type textReader struct {
	// Reader receives the entries and the format.
	*Reader
	objects *jsonobjects.Reader
	// entries counts the entries read, whether they are selected or not.
	entries int64
	// total is the number of entries that the trailer states.
	total int64
	// hasHeader is true if the first object was a header.
	hasHeader bool
	// hasTrailer is true once the trailer has been read. Nothing may follow it.
	hasTrailer bool
}

func (r *Reader) readText(in io.Reader) error {
	t := &textReader{Reader: r, objects: jsonobjects.NewReader(in, maxObjectBytes)}
	if err := t.useAll(); err != nil {
		return fmt.Errorf("line %d: %w", t.objects.Line(), err)
	}
	return nil
}

// useAll processes the objects, up to the first error.
func (t *textReader) useAll() error {
	for {
		object, err := t.objects.Next()
		if err == io.EOF {
			return t.checkEnd()
		}
		if err != nil {
			return withSyntaxRemedy(err)
		}
		if err := t.use(&fields{unread: object.Fields}); err != nil {
			return err
		}
	}
}

// withSyntaxRemedy completes the errors of package jsonobjects.
func withSyntaxRemedy(err error) error {
	switch {
	case errors.Is(err, jsonobjects.ErrTruncated):
		return errCutShort
	case errors.Is(err, jsonobjects.ErrNoObject):
		return fmt.Errorf(`%w: give a kv.db, or the output of "hearsay kv export" or "consul kv export"`, err)
	case errors.Is(err, jsonobjects.ErrTooLarge):
		return fmt.Errorf("the entry is %w: the limit is %d bytes: remove it, or split it into several keys",
			ledger.ErrTooLarge, ledger.MaxEntryBytes)
	case errors.Is(err, jsonobjects.ErrNotUTF8):
		return fmt.Errorf(`%w: save the file as UTF-8, and give a binary value as "base64"`, err)
	}
	return err
}

// use processes the next object: a header, a trailer or an entry.
func (t *textReader) use(f *fields) error {
	isHeader := f.has(headerField) || f.has(exportField)
	switch {
	case t.hasTrailer, isHeader && t.Format != "":
		return errors.New("a backup or an export is combined with other entries: import one file at a time")
	case f.has(headerField):
		return t.useHeader(f, headerField, Backup)
	case f.has(exportField):
		return t.useHeader(f, exportField, Export)
	case f.has(trailerField):
		t.hasTrailer = true
		f.required(trailerField, &t.total)
		return f.end()
	case t.Format == "" && f.has("flags"):
		t.Format = Consul
	case t.Format == "":
		t.Format = Export
	}
	e := t.entryOf(f)
	if err := f.end(); err != nil {
		return err
	}
	e.Line = uint32(t.objects.Line())
	t.entries++
	if e.isFork() { // an internal entry of the store, which exports without shapes may have
		return nil
	}
	if !t.Selects(e.Field, e.Key) {
		t.HasSkipped = true
		return nil
	}
	return t.Add(e)
}

func (t *textReader) useHeader(f *fields, name string, format Format) error {
	var version int64
	f.required(name, &version)
	if version != Version {
		f.fail("the %s has format %d, and this version of hearsay reads format %d: import it on a newer member", format, version, Version)
	}
	t.Format, t.hasHeader = format, true
	return f.end()
}

// entryOf converts an object to an entry. It records problems in f.
func (t *textReader) entryOf(f *fields) Entry {
	switch {
	case t.Format == Consul:
		e, flags := consulEntry(f)
		if flags != 0 {
			t.Flagged++
		}
		return e
	case f.has("type"):
		e := rawEntry(f)
		// An export whose entries have no Shape (type information) does not mark subtotals of counters.
		isUnmarked := t.Format == Export && e.Shape == "" && !e.IsPart
		e.MayBePart = isUnmarked && isAmount(e.Value)
		return e
	}
	return kvEntry(f)
}

// checkEnd returns ErrIncomplete if the input has a header or a trailer, and has lost lines.
func (t *textReader) checkEnd() error {
	switch {
	case t.hasHeader && !t.hasTrailer:
		return errCutShort
	case !t.hasHeader && t.hasTrailer:
		return fmt.Errorf("%w: it lacks its first line", ErrIncomplete)
	case t.hasTrailer && t.total != t.entries:
		return fmt.Errorf("%w: the %s had %d entries, but now has %d", ErrIncomplete, t.Format, t.total, t.entries)
	}
	t.ShowsEnd = t.hasTrailer || t.objects.IsArray()
	return nil
}
