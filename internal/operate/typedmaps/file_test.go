package typedmaps

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
)

const linkFields = `string url = 1; int32 clicks = 2; repeated Tag tags = 3; map<int32, bool> seen = 4; message Tag { string name = 1; }`

func codecFor(t *testing.T, fields string) *Codec {
	t.Helper()
	set, name := testproto.Control(t, fields)
	codec, err := newCodec(Schema{name, []byte(set)})
	if err != nil {
		t.Fatal(err)
	}
	return codec
}

func exportOf(codec *Codec, records ...mapsv1.Record) string {
	var b bytes.Buffer
	w, _ := BeginFile(&b, "links", codec)
	for _, r := range records {
		_ = w.Add(EncodedEntry(r))
	}
	_ = w.End()
	return b.String()
}

func recordsIn(text string, codec *Codec) (records []mapsv1.Record, err error) {
	err = ReadFile(strings.NewReader(text), "links", codec, func(e Entry) error {
		r, err := codec.record(e)
		records = append(records, r)
		return err
	})
	return records, err
}

func recordOf(key, message string) mapsv1.Record {
	return mapsv1.Record{Key: []byte(key), Message: []byte(message)}
}

func TestExportLosesNothing(t *testing.T) {
	records := []mapsv1.Record{
		recordOf("", ""),
		recordOf("\xff\x00", "\x0a\x03}\"\\"),
		recordOf("unknown field", "\x0a\x01a\x48\x07"),
		recordOf("unknown nested field", "\x1a\x02\x48\x07"),
		recordOf("widened integer", "\x10\x80\x80\x80\x80\x20"),
		{Key: []byte("expires"), Message: []byte{}, Expires: 1_900_000_000_123_456},
	}
	codec := codecFor(t, linkFields)
	export := exportOf(codec, records...)
	if got := strings.Count(export, `"encoded"`); got != 3 {
		t.Errorf("%d values are also encoded in %s", got, export)
	}
	for _, into := range []*Codec{codec, codecFor(t, `string renamed = 1; int64 clicks = 2; int32 added = 9;`)} {
		if got, err := recordsIn(export, into); err != nil || !reflect.DeepEqual(got, records) {
			t.Errorf("got %v, %v from %s", got, err, export)
		}
	}
	if _, err := recordsIn(export, codecFor(t, `int64 url = 1;`)); err == nil || !strings.Contains(err.Error(), "another type") {
		t.Errorf("into a conflicting type: %v", err)
	}
	if text := exportOf(codec, recordOf("k", "\x22\x04\x08\x02\x10\x01\x22\x04\x08\x0a\x10\x01\x0a\x01a")); strings.Contains(text, `"encoded"`) {
		t.Errorf("the order of fields or of map entries counts as a loss: %s", text)
	}
}

// stringExport is a file of format 1, which every later version must read.
const stringExport = `{"format":"hearsay-map","version":1,"map":"links","type":"google.protobuf.StringValue"}
{"key":"a","value":"x"}
{"key":"b","value":"y","encoded":"CgF5SAc="}
{"keys":2}`

func stringCodec() *Codec {
	codec, _ := newCodec(Schema{Type: "google.protobuf.StringValue"})
	return codec
}

func TestEveryTruncationIsNoticed(t *testing.T) {
	for size := range len(stringExport) + 1 {
		if _, err := recordsIn(stringExport[:size], stringCodec()); (err == nil) != (size == len(stringExport)) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

func TestFilesOfPeopleAreRead(t *testing.T) {
	want := []mapsv1.Record{recordOf("a", "\x0a\x01x"), {Key: []byte("b"), Message: []byte{}, TTL: 60e9}}
	const a, b = `{"key":"a","value":"x","expires":null}`, "{\n \"ttl\": \"1m\",\n \"value\": \"\",\n \"key\": \"b\"\n}"
	inUTF16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(a + "\r\n" + b)
	for _, text := range []string{a + b, "\ufeff" + a + "\r\n\r\n" + b + "\r\n", "[" + a + "," + b + "]", inUTF16} {
		if got, err := recordsIn(text, stringCodec()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestBadFilesAreRefusedWithTheirLine(t *testing.T) {
	const good = `{"key":"a","value":"x"}` + "\n"
	edited := func(from, to string) string { return strings.Replace(stringExport, from, to, 1) }
	for _, c := range []struct{ text, want string }{
		{good + `{"key":"b","value":1}`, `line 2: key "b": the value is not a valid`},
		{good + "{\n\"key\":\"b\"\n\"value\":1}", "line 4 is not JSON"},
		{good + "{\"key\":\"b}\n" + good, `line 2: the object is not JSON: invalid character '\n' in string`},
		{`{"key":"b","value":null}`, "field value: null"},
		{`{"key":"b"}`, "value is missing"},
		{`{"value":"x"}`, "key is missing"},
		{`{"key":1,"value":"x"}`, "double quotes"},
		{`{"key":"a","key":"b","value":"x"}`, "given twice"},
		{`{"key":"a","key_base64":"","value":"x"}`, "two keys"},
		{`{"key":"\ud800","value":"x"}`, "UTF-8"},
		{`{"key":"a","Value":"eA=="}`, `no field "Value"`},
		{`{"key":"a","encoded":"Cg=="}`, "not a valid"},
		{`{"key":"a","value":"x","ttl":"-1s"}`, "positive duration"},
		{`{"key":"a","value":"x","ttl":"60"}`, "positive duration"},
		{`{"key":"a","value":"x","expires":"0001-01-01T00:00:00Z"}`, "never expires"},
		{`{"value":"x","key":"` + strings.Repeat("k", 2049) + `"}`, "up to 2048"},
		{`{"key":"a","value":"` + strings.Repeat("v", 250<<10) + `"}`, "up to 256000"},
		{"[" + good, "closing } or ]"},
		{"hearsay map\n\x01", "Map.Import"},
		{"{\x00}\x00", "UTF-16"},
		{" \n", "is empty"},
		{edited(`"y"`, `"z"`), `line 3: key "b": "value" and "encoded" differ`},
		{edited(good, ""), `change this line to {"keys":1}`},
		{edited(`:1,`, `:2,`), "format 2"},
		{strings.Replace(edited("String", "Bytes"), "links", "other", 1), "a map of its type"},
		{good + `{"keys":1}`, "first line is missing"},
		{stringExport + good, "more follows"},
	} {
		if _, err := recordsIn(c.text, stringCodec()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.80q: got %v, want %s", c.text, err, c.want)
		}
	}
}
