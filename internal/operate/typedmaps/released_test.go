package typedmaps

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	mapsv1 "github.com/hearsay-gossip/hearsay/internal/node/mapcalls/gen/hearsay/maps/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/compat"
)

// TestReleasedExports imports the JSON export of each release. Today's export of the same entries must be the same text.
func TestReleasedExports(t *testing.T) {
	codec := codecFor(t, `string url = 1; int64 big_number = 2; double ratio = 3; bytes raw = 4; Kind kind = 5; repeated Tag tags = 6;
		map<int32, bool> seen = 7; google.protobuf.Timestamp at = 8; optional uint32 limit = 9;
		enum Kind { KIND_UNSPECIFIED = 0; KIND_SHORT = 1; } message Tag { string name = 1; }`)
	want := []mapsv1.Record{
		recordOf("empty", ""),
		recordOf("text", "\x0a\x0bgröße <&>"),
		recordOf("numbers", "\x10\x81\x80\x80\x80\x80\x80\x80\x10\x19\x9a\x99\x99\x99\x99\x99\xb9\x3f\x28\x01\x48\x00"),
		recordOf("nested", "\x22\x01\xff\x32\x03\x0a\x01a\x3a\x04\x08\x02\x10\x01\x42\x04\x08\x01\x10\x02"),
		recordOf("unknown field \xff", "\x0a\x01a\x78\x07"),
		{Key: []byte("expires"), Message: []byte{}, Expires: 4_000_000_000_123_456},
	}
	today := exportOf(codec, want...)
	if release := compat.Recording(); release != "" {
		if err := os.WriteFile("testdata/stored."+release+".ndjson", []byte(today), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/stored.*.ndjson")
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has recorded an export: %v", err)
	}
	for _, file := range files {
		export, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := recordsIn(string(export), codec); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s has %v with the error %v, want %v", file, got, err, want)
		}
		// The first line has the schema, with hearsay's annotations of the time.
		_, was, _ := strings.Cut(string(export), "\n")
		if _, is, _ := strings.Cut(today, "\n"); is != was {
			t.Errorf("%s has the entries\n%s\nand today's export has\n%s", file, was, is)
		}
	}
}
