package codegen

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/hearsay-gossip/hearsay/internal/data/layout"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// A change that the generator accepts must not keep an upgraded member from opening its store.
func TestTypesThatMembersRefuseAreBreaking(t *testing.T) {
	testenv.Slow(t)
	types := append(strings.Fields("int32 int64 uint32 uint64 sint32 sfixed32 float bool string bytes E A B"),
		"repeated int32", "repeated A", "map<string, A>", "map<string, B>", "map<int32, A>")
	versions, outlines := map[string]version{}, map[string][]byte{}
	for _, name := range types {
		source := protoFile("a", fmt.Sprintf(`message Link { %s %s v = 1; }
			enum E { E_ZERO = 0; } message A { int32 x = 1; } message B { string x = 1; }`, linksOption, name))
		schema, err := Parse(fstest.MapFS{"a.proto": source}, "a.proto")
		if err != nil {
			t.Fatal(err)
		}
		model, err := Build(schema, Options{})
		if err != nil {
			t.Fatal(err)
		}
		versions[name] = newVersion(schema, model)
		outlines[name] = layout.Parse(model.Packages[0].Descriptor, "a.Link").Outline()
	}
	for _, from := range types {
		for _, to := range types {
			changes := compareSchemas([]baselinePackage{{sources: versions[from].generated}}, nil, versions[to])
			_, isAdmitted := layout.CompareOutlines(outlines[to], outlines[from])
			if !isAdmitted && !slices.ContainsFunc(changes, func(c change) bool { return !c.isNote }) {
				t.Errorf("members refuse %s after %s, and the generator does not", to, from)
			}
			if isAdmitted && slices.ContainsFunc(changes, func(c change) bool { return strings.Contains(c.effect, "neither open") }) {
				t.Errorf("members admit %s after %s, and the generator denies that", to, from)
			}
		}
	}
}

func TestImportedMapKeepsItsName(t *testing.T) {
	schema, err := Parse(fstest.MapFS{
		"a.proto": protoFile("a", `import "b.proto"; message Link {`+linksOption+"}"),
		"b.proto": protoFile("b", "message Link {"+linksOption+"}"),
	}, "a.proto")
	if err != nil {
		t.Fatal(err)
	}
	_, err = Build(schema, Options{})
	if err == nil || !strings.Contains(err.Error(), `a.Link has the same map "links" as b.Link`) {
		t.Errorf("the error is %v", err)
	}
}

func TestPluginGuardsMapsAndGoNames(t *testing.T) {
	fsys, out := fstest.MapFS{"b.proto": protoFile("b", "message Link {"+linksOption+"}")}, t.TempDir()
	files, err := GenerateRequest(requestOf(t, fsys), Options{})
	if err == nil {
		err = Write(out, files)
	}
	if err != nil {
		t.Fatal(err)
	}
	fsys["a.proto"], fsys["b.proto"] = protoFile("a", "message Link {}"), protoFile("b", "message Link {}")
	var got []string
	check := Check{Baseline: out, Report: func(p Problem) { got = append(got, p.Message) }}
	_, err = GenerateRequest(requestOf(t, fsys), Options{Check: check})
	want := []string{"note: message b.Link gets the Go name", "pb.Link moves", `map "links" of b.Link is removed`}
	if err == nil || !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("got %q, %v", got, err)
	}
}
