package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/manual"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
	"github.com/hearsay-gossip/hearsay/wire"
)

// These types stand for generated versions of a message. They keep its encoding.
type (
	oldLink     struct{ encoded []byte }
	newLink     struct{ oldLink }
	renamedLink struct{ oldLink }
)

// startLinks sets the schemas of the versions.
var oldLinkSchema, newLinkSchema, renamedLinkSchema string

func (l *oldLink) AppendTo(b []byte) []byte          { return append(b, l.encoded...) }
func (l *oldLink) Unmarshal(b []byte) error          { l.encoded = bytes.Clone(b); return nil }
func (*oldLink) ProtoDescriptor() (set, name string) { return oldLinkSchema, testproto.ControlName }
func (*newLink) ProtoDescriptor() (set, name string) { return newLinkSchema, testproto.ControlName }
func (*renamedLink) ProtoDescriptor() (set, name string) {
	return renamedLinkSchema, testproto.ControlName
}

// startLinks starts a member with the maps "links" and "words". With an expect of 0, it does not vote.
func startLinks[T any, P gossip.Message[T]](t *testing.T, h host, cfg gossip.Config, expect int) (*gossip.Node, *sharded.Map[T]) {
	t.Helper()
	if oldLinkSchema == "" {
		oldLinkSchema, _ = testproto.Control(t, "string url = 1;")
		newLinkSchema, _ = testproto.Control(t, "string url = 1; int32 clicks = 2;")
		renamedLinkSchema, _ = testproto.Control(t, "string target = 1; int32 clicks = 2;")
	}
	if cfg.Transport == nil {
		cfg.Transport = plain(cfg.NodeID)
	}
	node, err := h.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	group, err := quorum.Start(node, quorum.Config{Expect: expect})
	if err != nil {
		t.Fatal(err)
	}
	config := sharded.Config{Placement: placement.Config{Name: "links", Shards: 4, Copies: 1, Quorum: group}}
	links, linksErr := sharded.StartMap[T, P](node, config, nil)
	config.Placement.Name = "words"
	_, err = sharded.StartMap[wire.StringValue](node, config, nil)
	if err := errors.Join(linksErr, err); err != nil {
		t.Fatal(err)
	}
	time.Sleep(15 * time.Second)
	return node, links
}

// mapRig has an agent that knows no map, and the member "old".
type mapRig struct {
	*fieldRig
	node  *gossip.Node
	links *sharded.Map[oldLink]
}

func withMapRig(t *testing.T, test func(mapRig)) {
	inBubble(t, func(t *testing.T, h host) {
		agent := h.startAgent(t, "agent", "-set", "probe_interval=1s", "-set", "cluster=test")
		r := mapRig{fieldRig: &fieldRig{t, h, agent, agent.address}}
		r.node, r.links = startLinks[oldLink](t, h, r.config("old"), 1)
		test(r)
	})
}

func (r mapRig) config(id string) gossip.Config {
	return gossip.Config{NodeID: id, Cluster: "test", Seeds: []string{r.agent.bound}}
}

// want is fieldRig.want for hearsay map. It returns the standard output.
func (r mapRig) want(line string, wantCode int, parts ...string) string {
	r.Helper()
	code, out, errs := r.h.invoke(r.T, append(strings.Fields("map "+line), "-admin", r.address)...)
	if code != wantCode {
		r.Errorf("%s: exit code %d, want %d: %s", line, code, wantCode, errs)
	}
	if len(parts) > 0 {
		requireAll(r.T, strings.Join(strings.Fields(out+errs), " "), parts...)
	}
	return out
}

func (r mapRig) given(input string) mapRig {
	r.h.stdin = strings.NewReader(input)
	return r
}

func (r mapRig) wantEncoded(key, want string) {
	r.Helper()
	if got, err := r.links.Get(testenv.Context(r), key); err != nil || string(got.encoded) != want {
		r.Errorf("the service reads %q as %v, %v, want %q", key, got, err, want)
	}
}

func TestMapCommands(t *testing.T) {
	withMapRig(t, func(r mapRig) {
		own := "tcp://" + testnode.Serve(r.T, admin.Serve, admin.Handler(r.node, admin.Config{}))
		for _, r.address = range []string{r.agent.address, own} {
			r.want("list", exitDone, "links app.v1.Control 4 1 old", "words google.protobuf.StringValue")
			r.want(`put links a {"url":"\u001b&"} -for 3s`, exitDone)
			r.wantEncoded("a", "\x0a\x02\x1b&")
			r.want("get links a", exitDone, `{"url":"\u001b&"}`)
			r.want("get links a -json", exitDone, `"expires":"20`)
			r.given("{}").want("put links /wA= - -base64", exitDone)
			r.want("list links", exitDone, `"\xff\x00" - {"url":""}`)
			if out := r.want("list links a -json", exitDone, `{"key":"a"`); strings.Count(out, "\n") != 1 {
				r.Errorf("the prefix selects %s", out)
			}
			r.want("delete links \xff\x00 missing", exitDone)
			r.want("get links /wA= -base64", exitFailure, "has no key")
			r.want(`put links a {"uri":"x"}`, exitUsage, `unknown field "uri"`)
			r.want("get link a", exitNotJoined, `["links" "words"]`)
			r.want("get links a -member agent", exitNotJoined, `["old"]`)
			r.want("put words w plain", exitDone)
			time.Sleep(4 * time.Second)
			r.want("get links a", exitFailure)
		}
		requireAll(r.T, r.request(own+"/v1/metrics", ""),
			`{library="sharded/links",name="put_calls"} 4`, `{library="sharded/words",name="put_calls"} 2`, `method="map/put"`)

		r.address = "tcp://" + testnode.Serve(r.T, admin.Serve, admin.ReadOnlyHandler(r.node, admin.Config{}))
		r.want("delete words w", exitFailure, "read-only")
		r.address = r.agent.address
		gossip.Intercept(r.node, func(ctx context.Context, call gossip.CallInfo, next func(context.Context) error) error {
			if call.Incoming && call.Method != "map/get" && call.Key == "w" && gossip.CallerID(ctx) == "agent" {
				return errors.New("not for agents")
			}
			return next(ctx)
		})
		r.want("put words w other", exitFailure, "not for agents")
		r.want("delete words v w", exitNotConverged, "1 of 2")
		r.given(`{"key":"v","value":""}{"key":"v","value":""}{"key":"w","value":""}`).want("import words -", exitNotConverged, "repeat")
		r.want("get words w", exitDone, `"plain"`)
	})
}

func TestMapListsRangesInOrder(t *testing.T) {
	withMapRig(t, func(r mapRig) {
		for _, key := range strings.Fields("b/2 c a b/1 b/3 b") {
			r.want("put words "+key+" v", exitDone)
		}
		for line, want := range map[string]string{
			"": "a b b/1 b/2 b/3 c", "b/": "b/1 b/2 b/3", "-limit 2": "a b", "b/ -after b/1 -limit 1": "b/2", "b -after c": "", "-after b\xff": "c",
		} {
			var keys []string
			for _, match := range regexp.MustCompile(`"key":"(.*?)"`).FindAllStringSubmatch(r.want("list words -json "+line, exitDone), -1) {
				keys = append(keys, match[1])
			}
			if got := strings.Join(keys, " "); got != want {
				r.Errorf("list words %s prints %q, want %q", line, got, want)
			}
		}
		r.want("list words -limit 0", exitUsage)
		r.given(r.want("list words b/ -json", exitDone, `"version"`)).want("import words -", exitDone, "3 written")
	})
}

func TestMapWritesOnACondition(t *testing.T) {
	withMapRig(t, func(r mapRig) {
		version := func() string {
			return regexp.MustCompile(`"version":"(\w+)"`).FindStringSubmatch(r.want("get words k -json", exitDone) + `"version":"none"`)[1]
		}
		r.want("put words k first -if-version 0", exitDone)
		r.want("put words k second -if-version 0", exitConflict, "another version")
		first := version()
		r.want("put words k third -if-version "+first, exitDone)
		r.want("put words k fourth -if-version "+first, exitConflict)
		r.want("delete words k -if-version "+first, exitConflict)
		for body, want := range map[string]string{
			`"if_version":null,"entries":[{"key":"k","value":"x"}]`:                                                 "bad_request",
			`"if_version":"` + version() + `","entries":[{"key":"k","value":"x","expires":"1990-01-01T00:00:00Z"}]`: `"expired":1`,
		} {
			requireAll(r.T, r.request(r.address+"/v1/maps/put", `{"map":"words",`+body+`}`), want)
		}
		r.want("get words k", exitDone, "third")
		r.want("delete words k other -if-version "+first, exitUsage, "one key")
		r.want("delete words k -if-version=", exitUsage, "no version")
		r.want("delete words k -if-version "+version(), exitDone)
		r.want("get words k", exitFailure)
	})
}

func TestMapWatchOutlivesTheMemberThatItReadsThrough(t *testing.T) {
	withMapRig(t, func(r mapRig) {
		other, _ := startLinks[oldLink](r.T, r.h, r.config("another"), 0)
		r.want("put words a/1 one", exitDone)
		watch := r.h.begin(r.T, "map", "watch", "words", "a/", "-json", "-admin", r.address)
		time.Sleep(time.Second)
		if err := errors.Join(other.Drain(testenv.Context(r)), other.Leave(testenv.Context(r))); err != nil {
			r.Fatal(err)
		}
		r.want("put words b other", exitDone)
		r.want("put words a/2 brief -for 5s", exitDone)
		time.Sleep(10 * time.Second)
		got := regexp.MustCompile(`,"(version|expires)":".*?"`).ReplaceAllString(watch.printed.String(), "")
		want := `{"key":"a/1","value":"one"} {"complete":true} {"key":"a/2","value":"brief"} {"key":"a/2","removed":true}`
		if strings.Join(strings.Fields(got), " ") != want {
			r.Errorf("got %s", got)
		}
		r.want("watch word", exitFailure, "no member offers")
	})
}

func TestBackupHasAllMapsAndTheClusterState(t *testing.T) {
	t.Chdir(t.TempDir())
	withMapRig(t, func(r mapRig) {
		store := r.h.startKV(r.T, "store", "-join", r.agent.bound, "-set", "probe_interval=1s", "-set", "cluster=test")
		r.h.kv(r.T, store, "set", "flag", "on", "-wait", "1")
		r.want(`put links a {"url":"x"} -for 1h`, exitDone)
		r.want("put words \xff word", exitDone)
		time.Sleep(time.Second)
		r.h.requireFailure(r.T, exitFailure, `"store" may have`, "backup", "all.backup", "-admin", r.address)
		requireAll(r.T, r.h.mustRun(r.T, "backup", "all.backup", "-admin", store.address),
			"saved: links with 1 keys, words with 1 keys, the cluster state", "left out: locks")

		r.want("delete links a", exitDone)
		r.h.kv(r.T, store, "set", "later", "x", "-wait", "1")
		r.want("import links all.backup", exitDone, "1 written")
		r.want("get links a -json", exitDone, `"url":"x"`, `"expires"`)
		requireAll(r.T, r.h.kv(r.T, store, "import", "all.backup", "-replace", "-wait", "1"), "1 unchanged, 1 removed")
		whole, _ := os.ReadFile("all.backup")
		r.given(string(whole)).want("import words - -dry-run", exitDone, "1 valid")
		r.given(string(whole[:len(whole)-20])).want("import words -", exitFailure, "truncated", "nothing was written")

		gossip.Intercept(r.node, func(context.Context, gossip.CallInfo, func(context.Context) error) error {
			return errors.New("forbidden")
		})
		r.h.requireFailure(r.T, exitFailure, "forbidden", "backup", "all.backup", "-admin", store.address)
		if files, _ := filepath.Glob("*"); !slices.Equal(files, []string{"all.backup"}) {
			r.Errorf("a failed backup leaves %q", files)
		} else if now, _ := os.ReadFile("all.backup"); !bytes.Equal(now, whole) {
			r.Error("a failed backup has changed the file")
		}
	})
}

func TestMapExportDuringARolloutLosesNothing(t *testing.T) {
	withMapRig(t, func(r mapRig) {
		next, _ := startLinks[newLink](r.T, r.h, r.config("upgraded"), 0)
		startLinks[wire.Int64Value](r.T, r.h, r.config("a-mistake"), 0)
		r.want("list", exitDone, "a-mistake: the map")
		r.want("put links \xff "+`{"url":"x","clicks":7} -for 1h`, exitDone)
		r.want("put links brief {} -for 2s", exitDone)
		r.want("get links \xff -member old", exitDone, `{"url":"x"}`, "more than this schema")
		before := r.want("get links \xff -json -member old", exitDone, `"expires"`)
		exports := []string{r.want("export links -member old", exitDone, `"encoded"`), r.want("export links", exitDone, `"clicks":7`)}

		_ = next.Drain(testenv.Context(r))
		r.want("list", exitDone, "upgraded") // the agent remembers this member, and then finds it gone
		if err := next.Leave(testenv.Context(r)); err != nil {
			r.Fatal(err)
		}
		r.want("get links \xff", exitDone, `{"url":"x"}`)
		time.Sleep(3 * time.Second)
		for _, export := range exports {
			r.want("delete links \xff", exitDone)
			r.given(export).want("import links - -dry-run", exitDone, "2 valid")
			r.given(strings.TrimSuffix(export, "{\"keys\":2}\n")).want("import links -", exitFailure, "truncated")
			r.want("get links \xff", exitFailure)
			file := filepath.Join(r.TempDir(), "links.ndjson")
			if err := os.WriteFile(file, []byte(export), 0o600); err != nil {
				r.Fatal(err)
			}
			requireAll(r.T, r.h.mustRun(r.T, "map", "import", "links", file, "-admin", r.address), "1 written, 1 expired")
			r.wantEncoded("\xff", "\x0a\x01x\x10\x07")
			r.want("get links \xff -json", exitDone, regexp.MustCompile(`"expires":".*?"`).FindString(before))
		}
	})
}

func TestMembersAnswerMapsByTheirOwnNames(t *testing.T) {
	withMapRig(t, func(r mapRig) {
		wantJSON := func(address, value string) {
			r.Helper()
			r.address = address
			r.want("put links a "+value, exitDone)
			r.want("get links a", exitDone, value)
		}
		const before, after = `{"url":"x"}`, `{"target":"x","clicks":0}`
		second, _ := startLinks[oldLink](r.T, r.h, r.config("old2"), 0)
		canary, _ := startLinks[renamedLink](r.T, r.h, r.config("canary"), 0)
		wantJSON(r.agent.address, before)
		wantJSON(serveAdmin(r.T, second), before)
		wantJSON(serveAdmin(r.T, canary), after)
		startLinks[newLink](r.T, r.h, r.config("extended"), 0)
		wantJSON(serveAdmin(r.T, second), before)

		startLinks[renamedLink](r.T, r.h, r.config("upgraded"), 0)
		startLinks[renamedLink](r.T, r.h, r.config("upgraded2"), 0)
		wantJSON(serveAdmin(r.T, r.node), before)
		wantJSON(r.agent.address, after)
	})
}

func TestMapImportOfOneKey(t *testing.T) {
	page := manual.ReadFile(t, "docs/operate/backup.md")
	t.Chdir(t.TempDir())
	withMapRig(t, func(r mapRig) {
		for _, key := range []string{"docs", "docs2", "\xff"} {
			r.want("put links "+key+` {"url":"https://example.com/docs"}`, exitDone)
		}
		saveInput(r.T, "links.ndjson", r.want("export links", exitDone))
		r.want("delete links docs docs2 \xff", exitDone)
		runRestoreRecipe(r.T, r.h, page, "map", r.address)
		r.want("import links links.ndjson -key /w== -base64", exitDone, "1 written")
		r.wantEncoded("\xff", "\x0a\x18https://example.com/docs")
		r.want("import links links.ndjson -key doc", exitFailure, `no key "doc"`)
		r.want("import links links.ndjson -key=", exitFailure, `no key ""`)
		r.want("import links links.ndjson -base64", exitUsage)
		r.want("get links docs2", exitFailure)
	})
}

func TestMapImportAndExportOfManyPages(t *testing.T) {
	testenv.Slow(t)
	withMapRig(t, func(r mapRig) {
		var lines []string
		for i := range 1400 {
			lines = append(lines, fmt.Sprintf(`{"key":"%04d","value":"v"}`+"\n", i))
		}
		for _, letter := range strings.Split("abcdef", "") { // the largest keys and values
			lines = append(lines, fmt.Sprintf(`{"key":%q,"value":%q}`+"\n", strings.Repeat(letter, 2048), strings.Repeat(letter, 250<<10-4)))
		}
		r.given(strings.Join(lines[:1400], "")+"{}").want("import words -", exitFailure, "line 1401", "nothing was written")
		r.want("get words 0000", exitFailure)

		gossip.Intercept(r.node, func(ctx context.Context, call gossip.CallInfo, next func(context.Context) error) error {
			if !call.Incoming && slices.Contains([]string{"0001", "0"}, call.Key) { // a slow write, and slow pages
				time.Sleep(importProgressInterval)
			}
			return next(ctx)
		})
		r.given(`{"key":"0000","value":"replaced"}`+strings.Join(lines, "")).want("import words -", exitDone, "written 512 of 1407", "1407 written")
		got := slices.Collect(strings.Lines(r.want("export words", exitDone, "exported ", `{"keys":1406}`)))
		if len(got) < 2 || !slices.Equal(slices.Sorted(slices.Values(got[1:len(got)-1])), lines) {
			r.Errorf("the %d lines of the export differ from the import", len(got))
		}
	})
}
