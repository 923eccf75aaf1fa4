package codegen

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// firstVersion is the schema that the tests change.
var firstVersion = map[string]string{
	"app/v1/app.proto": `syntax = "proto3";
package app.v1;
import "google/protobuf/duration.proto";
import "google/protobuf/empty.proto";
import "google/protobuf/timestamp.proto";
import "hearsay/v1/annotations.proto";
import "geo/place.proto";
message Control {
  option (hearsay.v1.message).state = STATE_SCOPE_CLUSTER;
  map<string, string> bans = 1;
  int32 limit = 2;
  float ratio = 3;
  int64 level = 4;
  int64 hits = 5 [(hearsay.v1.field).merge = MERGE_SUM];
  Offer best = 6 [(hearsay.v1.field).merge = MERGE_MAX, (hearsay.v1.field).by = "price"];
  map<string, Offer> offers = 7 [(hearsay.v1.field).expires = "until"];
  Offer latest = 8;
  reserved 20 to 29;
}
message Offer {
  int64 price = 1;
  int64 amount = 2;
  google.protobuf.Timestamp until = 3;
  google.protobuf.Timestamp since = 4;
  Offer previous = 5;
  geo.Place place = 6; google.protobuf.Empty mark = 7;
}
message Worker {
  option (hearsay.v1.message).state = STATE_SCOPE_MEMBER;
  uint32 load = 1;
  Health health = 2;
  repeated string tags = 3 [(hearsay.v1.field).max_items = 8];
  oneof drain { bool soon = 5; bool never = 6; } bool idle = 7;
}
enum Health { HEALTH_UNKNOWN = 0; HEALTH_GOOD = 1; HEALTH_BAD = 2; reserved 9; }
service Cache {
  option (hearsay.v1.service).calls = true;
  rpc Drop(Key) returns (google.protobuf.Empty);
  rpc Find(Key) returns (Offer);
}
message Key { string name = 1; }
message Loose { message Inner { sint32 x = 1; } }
service Grpc { rpc Other(Key) returns (Key); }
message Evicted { option (hearsay.v1.message).topic = "evictions"; fixed32 slot = 1; }
message Link { option (hearsay.v1.message).map = "links"; string url = 1; map<uint32, Visit> visits = 2; }
message Visit { uint32 count = 1; int64 last_seen = 2 [json_name = "seen"]; }
enum Amount { option allow_alias = true; NONE = 0; NIL = 0; }
`,
	"geo/place.proto": `syntax = "proto3";
package geo;
message Place { double north = 1; }
`,
}

// editedVersion builds firstVersion with pairs of replacements. geo/place.proto is only imported.
func editedVersion(t *testing.T, pairs ...string) (*Schema, *Model) {
	t.Helper()
	fsys := fstest.MapFS{}
	for name, text := range firstVersion {
		fsys[name] = &fstest.MapFile{Data: []byte(strings.NewReplacer(pairs...).Replace(text))}
	}
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(fmt.Sprint(firstVersion), pair[0]) {
			t.Fatalf("the schema has no %q", pair[0])
		}
	}
	schema, err := Parse(fsys, "app/v1/app.proto")
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]string{"app/v1/app.proto": "example.test/app", "geo/place.proto": "other.test/geo"}
	model, err := Build(schema, Options{BuildOptions: BuildOptions{Packages: packages}})
	if err != nil {
		t.Fatal(err)
	}
	return schema, model
}

// schemaChanges has pairs of replacements in firstVersion, and for each report its line and a part of its text.
var schemaChanges = []struct {
	name       string
	edit, want []string
}{
	{"nothing", nil, nil},
	{"field renamed with its JSON name", []string{"bans = 1", `blocks = 1 [json_name = "bans"]`}, nil},
	{"fields of by and expires renamed", []string{`"price"`, `"cost"`, "price = 1", `cost = 1 [json_name = "price"]`,
		`"until"`, `"end"`, "until = 3", `end = 3 [json_name = "until"]`}, nil},
	{"enum renamed", []string{"Health", "Mood"}, nil},
	{"alias added", []string{"reserved 9;", "reserved 9; option allow_alias = true; HEALTH_ILL = 2;"}, nil},
	{"oneof renamed and reordered", []string{"drain { bool soon = 5; bool never = 6;", "exit { bool never = 6; bool soon = 5;"}, nil},
	{"additions", []string{"limit = 2;", "limit = 2; bool on = 30;", "never = 6;", "never = 6; bool late = 8;",
		"reserved 9;", "reserved 9; HEALTH_ODD = 10;", "rpc Find", "rpc Add(Key) returns (Key); rpc Find"}, nil},
	{"successor takes the name", []string{"int32 limit = 2;", `int32 old_limit = 2 [json_name = "limit"]; string limit = 9 [json_name = "newLimit"];`}, nil},
	{"removed and reserved", []string{"uint32 load = 1;", "reserved 1;", "HEALTH_BAD = 2;", "reserved 2;"}, nil},
	{"reservation split", []string{"20 to 29", "25 to max, 20 to 24"}, nil},
	{"same encoding", []string{"int32 limit", "sfixed32 limit"}, nil},
	{"presence", []string{"uint32 load", "optional uint32 load", "bool idle = 7;", "oneof rest { bool idle = 7; bool off = 8; }"}, nil},
	{"default rule written out", []string{"level = 4", "level = 4 [(hearsay.v1.field).merge = MERGE_LAST]"}, nil},
	{"older form of an option", []string{"(hearsay.v1.message).state = STATE_SCOPE_MEMBER", "(hearsay.v1.state) = STATE_SCOPE_MEMBER",
		"package app.v1;", `package app.v1; import "hearsay/v1/options.proto";`}, nil},
	{"empty response filled", []string{"(google.protobuf.Empty)", "(Key)"}, nil},
	{"service without calls", []string{"rpc Other", "rpc Another"}, nil},
	{"unused message removed", []string{"message Inner { sint32 x = 1; }", ""}, nil},

	{"string to message", []string{"string> bans", "Key> bans"}, []string{"10 from map<string, string> to map<string, app.v1.Key>"}},
	{"int32 to string", []string{"int32 limit", "string limit"}, []string{"11 are absent for the other"}},
	{"float to double", []string{"float", "double"}, []string{"12 Control.ratio changes its type from float to double"}},
	{"key", []string{"<string, string>", "<int64, string>"}, []string{"10 to map<int64, string>"}},
	{"last to sum", []string{"level = 4", "level = 4 [(hearsay.v1.field).merge = MERGE_SUM]"}, []string{"13 from MERGE_LAST to MERGE_SUM"}},
	{"sum to last", []string{"MERGE_SUM", "MERGE_LAST"}, []string{"14 from MERGE_SUM to MERGE_LAST"}},
	{"last to max", []string{"level = 4", "level = 4 [(hearsay.v1.field).merge = MERGE_MAX]"}, []string{"13 from MERGE_LAST to MERGE_MAX"}},
	{"field removed", []string{"int32 limit = 2;", ""}, []string{`8 add "reserved 2;" to Control`}},
	{"field removed and reserved", []string{"int32 limit = 2;", "reserved 2;"}, []string{"8 note: field app.v1.Control.limit is removed\n\teffect: its entries stay"}},

	{"max to min", []string{"MERGE_MAX", "MERGE_MIN"}, []string{"15 to MERGE_MIN"}},
	{"by", []string{`"price"`, `"amount"`}, []string{`15 by from "price" (field 1) to "amount" (field 2)`}},
	{"presence of by", []string{"int64 price", "optional int64 price"}, []string{"15 (optional field 1)"}},
	{"expires changed", []string{`"until"`, `"since"`}, []string{`16 to "since"`}},
	{"expires removed", []string{`[(hearsay.v1.field).expires = "until"]`, ""}, []string{"16 to none"}},
	{"expires added", []string{"latest = 8", `latest = 8 [(hearsay.v1.field).expires = "until"]`}, []string{"17 expires from none"}},
	{"max_items lowered", []string{"max_items = 8", "max_items = 4"}, []string{"32 upgraded members reject values with more than 4"}},
	{"max_items raised", []string{"max_items = 8", "max_items = 9"}, []string{"32 note: field app.v1.Worker.tags"}},

	{"wider in cluster state", []string{"int32 limit", "int64 limit"}, []string{"11 does not fit the reader's type is absent"}},
	{"wider in member state", []string{"uint32 load", "uint64 load"}, []string{"30 does not fit the reader's type"}},
	{"list", []string{"uint32 load", "repeated uint32 load"}, []string{"30 to repeated uint32"}},
	{"map to value", []string{"map<string, string>", "string"}, []string{"10 to string"}},
	{"inside a value", []string{"int64 amount", "sint64 amount"}, []string{"22 Offer.amount changes its type"}},
	{"inside an import", []string{"double north", "string north"}, []string{"3 geo.Place.north changes its type"}},
	{"inside an unused message", []string{"sint32 x", "int32 x"}, []string{"42 Loose.Inner.x changes its type"}},
	{"inside a renamed request", []string{"Key", "Query", "string name", "bool name"}, []string{"41 note: message app.v1.Key is renamed", "41 Query.name changes"}},
	{"well-known type", []string{"Timestamp since", "Duration since"}, []string{"24 to google.protobuf.Duration"}},
	{"empty field filled", []string{"google.protobuf.Empty mark", "Key mark"}, []string{"26 from google.protobuf.Empty to app.v1.Key"}},
	{"other message", []string{"Offer latest", "Key latest"}, []string{"17 from app.v1.Offer to app.v1.Key"}},

	{"renumbered", []string{"load = 1", "load = 11"}, []string{"30 changes its number from 1 to 11"}},
	{"numbers swapped", []string{"soon = 5", "soon = 6", "never = 6", "never = 5"}, []string{"33 soon changes its number", "33 never changes its number"}},
	{"number reused", []string{"uint32 load", "string zone"}, []string{"30 reuses the number 1 of load"}},
	{"reserved number reused", []string{"20 to 29;", "20 to 28; bool on = 29;"}, []string{"18 reuses the reserved number 29"}},
	{"reservation dropped", []string{"20 to 29", "20 to 28"}, []string{"8 no longer reserves the number 29"}},
	{"enum value renumbered", []string{"BAD = 2", "BAD = 3"}, []string{"35 Health.HEALTH_BAD changes its number"}},
	{"enum renamed and renumbered", []string{"Health", "Mood", "HEALTH", "MOOD", "GOOD = 1", "BAD = 1", "BAD = 2", "ILL = 2"},
		[]string{"35 to \"MOOD_UNKNOWN\"", "35 from \"HEALTH_GOOD\"", "35 MOOD_BAD changes its number"}},
	{"enum value removed", []string{"HEALTH_BAD = 2;", ""}, []string{`35 add "reserved 2;" to Health`}},
	{"enum number reused", []string{"reserved 9;", "HEALTH_ODD = 9;"}, []string{"35 reuses the reserved number 9"}},

	{"field of cluster state renamed", []string{"bans", "blocks"}, []string{`10 write [json_name = "bans"] on blocks`}},
	{"field of member state renamed", []string{"load", "cpu_load"}, []string{`30 from "load" to "cpuLoad"`}},
	{"field of a request renamed", []string{"string name", "string key"}, []string{`41 [json_name = "name"]`}},
	{"field of a topic renamed", []string{"slot", "shard"}, []string{`44 [json_name = "slot"]`}},
	{"field of a map renamed", []string{"url", "target"}, []string{`45 [json_name = "url"]`}},
	{"nested field renamed", []string{"sint32 x", "sint32 y"}, []string{`42 [json_name = "x"]`}},
	{"imported field renamed", []string{"north", "latitude"}, []string{`3 [json_name = "north"]`}},
	{"case renamed", []string{"soon", "later"}, []string{`33 [json_name = "soon"]`}},
	{"json_name added", []string{"load = 1", `load = 1 [json_name = "cpu"]`}, []string{`30 [json_name = "load"]`}},
	{"json_name changed", []string{`"seen"`, `"last"`}, []string{`46 [json_name = "seen"]`}},
	{"json_name removed", []string{`[json_name = "seen"]`, ""}, []string{`46 from "seen" to "lastSeen"`}},
	{"name beside json_name changed", []string{"last_seen", "seen_at"}, []string{`46 note: field app.v1.Visit.last_seen is renamed`}},
	{"successor takes the JSON name", []string{"int32 limit = 2;", "int32 old_limit = 2; string limit = 9;"}, []string{"11 give limit another json_name"}},
	{"enum value renamed", []string{"HEALTH_BAD", "HEALTH_ILL"}, []string{`35 from "HEALTH_BAD" to "HEALTH_ILL"`}},
	{"alias put first", []string{"HEALTH_BAD", "option allow_alias = true; HEALTH_ILL = 2; HEALTH_BAD"}, []string{`35 to "HEALTH_ILL"`}},
	{"alias removed", []string{"option allow_alias = true;", "", "NIL = 0;", ""}, []string{"47 loses its alias NIL"}},
	{"enum to number", []string{"Health health", "int32 health"}, []string{"31 JSON clients get names from one version"}},
	{"number to enum", []string{"int32 limit", "Health limit"}, []string{"11 JSON clients get names from one version"}},
	{"unused message renamed and renumbered", []string{"Inner { sint32 x = 1", "Part { sint32 x = 2"}, []string{"42 note:", "42 changes its number"}},

	{"into a oneof", []string{"} bool idle = 7;", "bool idle = 7; }"}, []string{"33 idle now shares a oneof with soon"}},
	{"out of a oneof", []string{"bool never = 6; }", "} bool never = 6;"}, []string{"33 never no longer shares"}},
	{"lower case added", []string{"never = 6;", "never = 6; bool late = 4;"}, []string{"33 Worker.drain changes from 5 to 4"}},
	{"lowest case removed", []string{"oneof drain { bool soon = 5;", "reserved 5; oneof drain {"}, []string{"33 from 5 to 6"}},

	{"state renamed", []string{"Control", "Settings"}, []string{"8 cluster state app.v1.Control is renamed to app.v1.Settings"}},
	{"state replaced", []string{"Worker", "Host", "load", "cores"}, []string{"1 member state app.v1.Worker is removed"}},
	{"scope removed", []string{"SCOPE_MEMBER", "SCOPE_UNSPECIFIED"}, []string{"28 is no longer declared"}},
	{"scope changed", []string{"SCOPE_MEMBER", "SCOPE_CLUSTER", "repeated string", "//", "oneof", "//"}, []string{"28 becomes cluster state"}},
	{"package renamed", []string{"app.v1;", "app.v2;"}, []string{"8 to app.v2.Control", "20 note:", "28 to app.v2.Worker", "36 to app.v2.Cache", "41 note:", "42 note:", "44 note:", "45 note:", "46 note:"}},
	{"service renamed", []string{"Cache", "Store"}, []string{"36 service app.v1.Cache is renamed to app.v1.Store"}},
	{"calls removed", []string{"calls = true", "calls = false"}, []string{"36 is no longer declared"}},
	{"rpc renamed", []string{"Drop", "Evict"}, []string{"36 rpc app.v1.Cache.Drop is removed or renamed"}},
	{"request", []string{"Drop(Key)", "Drop(Offer)"}, []string{"38 changes its request"}},
	{"response", []string{"returns (Offer)", "returns (Key)"}, []string{"39 changes its response"}},

	{"topic added", []string{"message Key {", `message Key { option (hearsay.v1.message).topic = "keys";`}, nil},
	{"topic renamed", []string{"evictions", "gone"}, []string{`44 topic "evictions" of app.v1.Evicted is removed or renamed`}},
	{"topic removed with its message", []string{"message Evicted", "//"}, []string{"1 is removed or renamed"}},
	{"message of a topic renamed", []string{"Evicted", "Gone"}, []string{"44 note:"}},
	{"message of a topic replaced", []string{"Evicted", "Gone", "fixed32 slot", "string key"}, []string{"44 reuses the number 1"}},
	{"topic moved", []string{"evictions", "gone", "message Key {", `message Key { option (hearsay.v1.message).topic = "evictions";`}, []string{"41 changes its message"}},

	{"map added", []string{"message Key {", `message Key { option (hearsay.v1.message).map = "keys";`}, []string{`41 note: map "keys" of app.v1.Key is new`}},
	{"field of a map renamed and added", []string{"url = 1;", `target = 1 [json_name = "url"]; bool on = 3;`}, nil},
	{"map renamed", []string{"links", "Links"}, []string{`45 map "links" of app.v1.Link is renamed to "Links"`}},
	{"map renamed with its message", []string{"links", "urls", "Link", "URL"}, []string{`45 is renamed to "urls"`, "45 note:"}},
	{"map removed", []string{linksOption, ""}, []string{`45 map "links" of app.v1.Link is removed`}},
	{"map removed with its message", []string{"message Link", "//"}, []string{`1 map "links" of app.v1.Link is removed`}},
	{"message of a map renamed", []string{"Link", "URL"}, []string{"45 note:"}},
	{"message of a map replaced", []string{"Link", "URL", "string url", "bool on"}, []string{"45 reuses the number 1"}},
	{"map moved", []string{linksOption, "", "message Key {", "message Key {" + linksOption}, []string{"41 changes its message"}},
	{"map moved from a removed message", []string{"message Link", "//", "message Key {", "message Key {" + linksOption},
		[]string{"41 changes its message"}},
	{"map moved to a copy", []string{linksOption, "", "message Visit", linkCopy + "message Visit"}, []string{"46 note: map"}},
	{"map left to a copy", []string{"links", "urls", "message Visit", linkCopy + "message Visit"}, []string{"45 is renamed"}},
	{"type in a map", []string{"string url", "int64 url"}, []string{"45 can neither open their stores"}},
	{"type deep in a map", []string{"uint32 count", "float count"}, []string{`46 map "links" keeps its values`}},
	{"wider in a map", []string{"uint32 count", "uint64 count"}, []string{"46 of the old type, and a value that does not fit"}},
}

const (
	linksOption = `option (hearsay.v1.message).map = "links";`
	linkCopy    = "message Copy {" + linksOption + "string url = 1; map<uint32, Visit> visits = 2; }"
)

func TestSchemaChangesAreReported(t *testing.T) {
	testenv.Slow(t)
	out := t.TempDir()
	_, model := editedVersion(t)
	files, err := Emit(model, false)
	if err == nil {
		err = Write(out, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range schemaChanges {
		t.Run(test.name, func(t *testing.T) {
			var got Problems
			schema, model := editedVersion(t, test.edit...)
			check := checker{model: model, Check: Check{Out: out, Report: func(p Problem) { got = append(got, p) }}}
			isBreaking := slices.ContainsFunc(test.want, func(want string) bool { return !strings.Contains(want, "note:") })
			if err := check.run(schema); (err != nil) != isBreaking {
				t.Errorf("error is %v", err)
			}
			if !slices.EqualFunc(got, test.want, func(p Problem, want string) bool {
				line, text, _ := strings.Cut(want, " ")
				return fmt.Sprint(p.Line) == line && strings.Contains(p.Message, text)
			}) {
				t.Fatalf("want %q, got:\n%v", test.want, got)
			}
			for _, p := range got {
				if _, name, ok := strings.Cut(p.Message, "-accept "); ok {
					if err := check.Accept(name); err != nil {
						t.Error(err)
					}
				}
			}
			if err := check.run(schema); err != nil {
				t.Errorf("with the suggested names accepted: %v", err)
			}
		})
	}
}
