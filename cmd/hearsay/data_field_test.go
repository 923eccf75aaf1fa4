package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testnode"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
	"github.com/hearsay-gossip/hearsay/state"
)

// controlFields is the schema of the examples for hearsay field.
const controlFields = `map<string, bool> flags = 1;
	map<string, Ban> bans = 2 [(hearsay.v1.field) = {merge: MERGE_MAX, by: "until", expires: "until"}];
	int64 signups = 3 [(hearsay.v1.field).merge = MERGE_SUM];
	message Ban { google.protobuf.Timestamp until = 1; string reason = 2; }`

// typedService is a Go program with cluster state.
type typedService struct {
	node    *gossip.Node
	store   *clusterstate.Store
	binding *clusterstate.Binding
}

// startTypedService starts a member with some fields in app.v1.Control. Without any, its code describes no schema.
func startTypedService(t *testing.T, h host, cfg gossip.Config, fields string) typedService {
	t.Helper()
	if cfg.Transport == nil {
		cfg.Transport = plain(cfg.NodeID)
	}
	node, err := h.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	store, err := clusterstate.Open(node, clusterstate.Config{})
	if err == nil {
		err = store.WaitLoaded(testenv.Context(t))
	}
	if err != nil {
		t.Fatal(err)
	}
	s := typedService{node, store, clusterstate.Bind(store, testproto.ControlName)}
	if fields != "" {
		s.binding.Describe(testproto.Control(t, fields))
	}
	time.Sleep(schemaDelay)
	return s
}

// schemaDelay is longer than a node reuses the members' descriptions.
const schemaDelay = 6 * time.Second

// fill writes keys into a map<int32, bool>.
func (s typedService) fill(t *testing.T, number uint32, keys int32) {
	t.Helper()
	m := clusterstate.NewMap[int32](s.binding, clusterstate.Field[bool]{Number: number})
	for key := range keys {
		if err := m.Set(key, true); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.store.Wait(testenv.Context(t), clusterstate.All); err != nil {
		t.Fatal(err)
	}
}

// fieldRig has an agent that knows no schema.
type fieldRig struct {
	*testing.T
	h     host
	agent agentUnderTest
	// address is the admin API that the commands use.
	address string
}

func withFieldRig(t *testing.T, test func(*fieldRig)) {
	inBubble(t, func(t *testing.T, h host) {
		agent := h.startKV(t, "agent", "-set", "probe_interval=1s", "-set", "cluster=test")
		test(&fieldRig{t, h, agent, agent.address})
	})
}

func (r *fieldRig) service(id, fields string) typedService {
	return startTypedService(r.T, r.h, gossip.Config{NodeID: id, Cluster: "test", Seeds: []string{r.agent.bound}}, fields)
}

func (r *fieldRig) stop(s typedService) {
	if err := s.node.Leave(testenv.Context(r)); err != nil {
		r.Fatal(err)
	}
	time.Sleep(schemaDelay)
}

// want runs a command of hearsay field. The wanted parts of its outputs have single spaces in place of all white space.
func (r *fieldRig) want(line string, wantCode int, parts ...string) {
	r.Helper()
	code, out, errs := r.h.invoke(r.T, append(strings.Fields("field "+line), "-admin", r.address)...)
	if code != wantCode {
		r.Errorf("%s: exit code %d, want %d: %s", line, code, wantCode, errs)
	}
	requireAll(r.T, strings.Join(strings.Fields(out+errs), " "), parts...)
}

// request returns the status and the body of an answer. With a body, it is a POST.
func (r *fieldRig) request(url, body string) string {
	r.Helper()
	request, _ := http.NewRequest(choose(body == "", http.MethodGet, http.MethodPost), strings.Replace(url, "tcp:", "http:", 1), strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	answer, err := testnode.Client(r.T).Do(request)
	if err != nil {
		r.Fatal(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return fmt.Sprintf("%d %s", answer.StatusCode, text)
}

func TestFieldWritesWithoutAFileAreConfirmedByAnotherMember(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		s := r.service("s", controlFields)
		r.want("set Control.flags a true", exitDone)
		_ = s.node.Close()
		for _, line := range []string{"set Control.flags b true", "add Control.signups 1", "remove Control.flags a"} {
			r.want(line+" -timeout 100ms", exitNotConverged, "is not undone")
		}
	})
}

func TestFieldCommands(t *testing.T) {
	for _, through := range []string{"agent", "service"} {
		t.Run(through, func(t *testing.T) {
			withFieldRig(t, func(r *fieldRig) {
				s := r.service("s", controlFields)
				if through == "service" {
					r.address = "tcp://" + testnode.Serve(r.T, admin.Serve, admin.Handler(s.node, admin.Config{ClusterState: s.store}))
				}
				testFieldCommands(r, clusterstate.NewMap[string](s.binding, clusterstate.Field[bool]{Number: 1}))
			})
		})
	}
}

func testFieldCommands(r *fieldRig, flags *clusterstate.Map[string, bool]) {
	r.h.mustRun(r.T, "kv", "list", "-admin", r.address)
	r.want("set Control.flags checkout true -wait all", exitDone)
	if isOn, _ := flags.Get("checkout"); !isOn {
		r.Error("the service does not see the flag")
	}
	if _, out, errs := r.h.invoke(r.T, "kv", "list", "-admin", r.address); strings.Count(out, "\n") != 1 || !strings.Contains(errs, "hearsay field list") {
		r.Errorf("kv list prints %q and %q", out, errs)
	}
	r.want("list", exitDone, "app.v1.Control.flags map<string,bool> last 1 used s", "max,by=until,expires=until 0")
	r.want("list Control.flags -json", exitDone, `{"key":"checkout","value":true}`)
	r.want("remove app.v1.Control.flags checkout", exitDone)
	r.want("get Control.flags checkout", exitFailure, `no key "checkout"`)
	r.want("add Control.signups -4 -wait 3", exitNotConverged, "is not undone")
	r.want("get Control.signups", exitDone, "-4")
	r.want("remove Control.signups", exitDone)
	r.want("get Control.signups", exitDone, "0")
	r.want("list", exitDone, "int64 sum 0 used")

	watch := r.h.begin(r.T, "field", "watch", "Control.bans", "-admin", r.address)
	until := time.Now().Add(10 * time.Second).UTC().Format(time.RFC3339)
	r.want("set Control.bans \x1b[2J {\"until\":\""+until+"\",\"reason\":\"<\u202e\u009b\"}", exitDone)
	watch.await(r.T, `"\\x1b\[2J"  {"until":"`+until+`","reason":"<\\u202e\\u009b"}$`)
	r.want("list Control.bans", exitDone, `"\x1b[2J"`, `"<\u202e\u009b"`)
	r.want("list Control.bans -json", exitDone, `"\u001b[2J"`, `"<\u202e\u009b"`)
	r.want("set Control.bans \x1b[2J {\"until\":\"1999-01-01T00:00:00Z\"}", exitFailure, "nothing has changed")
	r.want(`set Control.bans old {"until":"1999-01-01T00:00:00Z"}`, exitDone, "already expired")
	time.Sleep(10 * time.Second)
	watch.await(r.T, `2J"  removed`)

	r.want("get Control.flag x", exitNotJoined, `"app.v1.Control.flags"`)
	r.want("list Control", exitFailure, "give MESSAGE.FIELD", `"app.v1.Control.flags"`)
	for line, problem := range map[string]string{
		"set Control.flags":            "VALUE is missing",
		"set Control.flags true":       "give a key too",
		"set Control.flags x on":       "give true or false",
		"set Control.flags x null":     "give true or false",
		"set Control.flags x -":        "not JSON",
		"set Control.flags \xff true":  "UTF-8",
		"set Control.bans x {until:1}": "not JSON",
		`set Control.bans x {"end":1}`: `such as {"until":null,"reason":""}`,
		"set Control.signups 1":        "is a counter",
		"add Control.flags x 1":        "is not a counter",
		"get Control.signups x":        "leave out the key",
		"watch Control.signups x":      "leave out the prefix",
		"remove Control.flags":         "give a key too",
	} {
		r.want(line, exitUsage, problem)
	}
}

func TestFieldKeysOfAllTypes(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		r.service("s", `map<bool, float> a = 1; map<sint32, double> b = 2; map<sfixed64, fixed32> c = 3;
			map<uint32, sint32> d = 4; map<fixed64, int64> e = 5;`)
		for _, c := range []struct{ field, low, high, invalid, value string }{
			{"a", "false", "true", "1", "0.1"},
			{"b", "-2147483648", "3", "2147483648", `"NaN"`},
			{"c", "-9223372036854775808", "-1", "07", "4294967295"},
			{"d", "9", "4294967295", "-1", "-5"},
			{"e", "2", "18446744073709551615", "1.0", `"-9007199254740993"`},
		} {
			r.want(fmt.Sprintf("set Control.%s %s %s", c.field, c.high, c.value), exitDone)
			r.want(fmt.Sprintf("set Control.%s %s %s", c.field, c.low, c.value), exitDone)
			r.want(fmt.Sprintf("set Control.%s %s %s", c.field, c.invalid, c.value), exitUsage, "invalid key")
			r.want("list Control."+c.field, exitDone, strings.Join([]string{"VALUE", c.low, c.value, c.high, c.value}, " "))
		}
	})
}

func TestFieldsOfMembersThatDiffer(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		old := r.service("a", `Ban ban = 1; map<string, string> mode = 2; string note = 3 [(hearsay.v1.field).max_bytes = 2];
			message Ban { repeated int32 codes = 1 [(hearsay.v1.field).max_items = 1]; }`)
		r.want("set Control.mode x nine", exitDone)
		r.service("b", `Ban ban = 1; map<string, int32> mode = 2; string remark = 3; bool added = 4;
			message Ban { repeated int32 codes = 1; string reason = 2; }`)
		r.want("list", exitDone, "Ban last 0 used b a", "map<string,string> last 1 conflict a", "map<string,int32> last 1 conflict b", "added bool last 0 used b")
		r.want(`set Control.ban {"reason":"new"}`, exitDone)
		r.want("get Control.ban -member a", exitDone, `{"codes":[]}`)
		r.want(`set Control.ban {"codes":[1,2]}`, exitUsage, `on "a"`, "max_items")
		r.want("set Control.remark abc", exitFailure, "the limit is 2")
		r.want("set Control.remark abc -member b", exitDone)

		r.want("set Control.mode y 9", exitFailure, "disagree", `on "a"`, `on "b"`, "-member")
		r.want("set Control.mode y 9 -member b", exitDone)
		r.want("list Control.mode -member a", exitDone, `x "nine" y unreadable`)
		r.want("get Control.mode x -member b", exitNotJoined, "another type")
		r.want("clear Control.mode -unreadable -force", exitFailure, "finish the rollout")
		r.stop(old)
		r.want("clear Control.mode -unreadable", exitDone, "removed 1 key")
		r.want("list Control.mode", exitDone, "VALUE y 9")
	})
}

func TestMembersAnswerFieldsByTheirOwnNames(t *testing.T) {
	const user = "User user = 1; message User { string name = 1; Plan plan = 2; } enum Plan { FREE = 0; PRO = 1; }"
	for change, edits := range map[string][]string{
		"field":            {"string name = 1;", "string display_name = 1; bool added = 3;"},
		"json_name":        {"name = 1;", `name = 1 [json_name = "displayName"]; bool added = 3;`},
		"enum value":       {"PRO = 1;", "PAID = 1; TEAM = 2;"},
		"removed and new":  {"string name = 1;", "reserved 1; bool added = 3;"},
		"field of a state": {"User user = 1;", "User owner = 1; bool user = 2;"},
	} {
		t.Run(change, func(t *testing.T) {
			withFieldRig(t, func(r *fieldRig) {
				changed := strings.NewReplacer(edits...).Replace(user)
				r.service("a", changed)
				r.service("b", changed)
				old := r.service("old", user)
				r.address = "tcp://" + testnode.Serve(r.T, admin.Serve, admin.Handler(old.node, admin.Config{ClusterState: old.store}))
				r.want(`set Control.user {"name":"x","plan":"PRO"}`, exitDone)
				r.want("get Control.user", exitDone, `{"name":"x","plan":"PRO"}`)
				r.want("list", exitDone, "app.v1.Control.user app.v1.Control.User")
			})
		})
	}
}

func TestAgentAnswersFieldsByTheCommonNames(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		const before = "User top_user = 1; message User { string name = 1; }"
		a, b := r.service("a", before), r.service("b", before)
		r.service("canary", `User owner = 1 [json_name = "topUser"]; message User { string display_name = 1; bool added = 2; }`)
		r.want(`set Control.top_user {"name":"x"}`, exitDone)
		r.want("get Control.top_user", exitDone, `{"name":"x"}`)
		r.stop(a)
		r.stop(b)
		r.want("get Control.top_user", exitDone, `{"displayName":"x","added":false}`)
	})
}

func TestFieldClearSparesWhatMayBeInUse(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		old, current := r.service("old", controlFields+"map<int32, bool> seen = 4;"), r.service("new", controlFields)
		old.fill(r.T, 4, 2100)
		r.want("add Control.signups 1", exitDone)
		r.h.kv(r.T, r.agent, "set", "k", "v")
		id := fmt.Sprint(state.TypeID(testproto.ControlName))
		for _, name := range []string{"Control.seen", "Control.4", id + ".4", "Control", id} {
			r.want("clear -force "+name, exitFailure, "is in use on", `"old"`)
		}
		for _, name := range []string{"hearsay.kv.v1.KV", "0", "Control.typo"} {
			r.want("clear -force "+name, exitFailure, "no keys to clear")
		}

		_ = old.node.Close()
		r.want("clear Control.4", exitFailure, "cannot tell", `"old"`)
		r.want("get Control.signups", exitDone, "1")
		time.Sleep(time.Minute)
		r.want("clear Control.4", exitFailure, `"old": is dead`)
		old = r.service("old", "")
		r.want("clear Control.4", exitFailure, "run hearsay-gen again")
		r.want("list", exitDone, "app.v1.Control.4 - - 2100 unknown", "run hearsay-gen again")
		r.stop(old)
		r.want("list", exitDone, "app.v1.Control.4 - - 2100 dropped")
		r.want("clear app.v1.Control.4 -wait all", exitDone, "removed 2100 keys")
		r.want("clear app.v1.Control.4", exitDone, "removed 0 keys")

		r.stop(current)
		r.want("list", exitDone, "MEMBERS "+id+".3 - - 1 unknown - hearsay: an unknown field")
		r.want("get Control.signups", exitNotJoined, "start a service")
		r.want("clear "+id, exitFailure, "may only be stopped")
		r.want("clear app.v1.Control -force", exitDone, "removed 1 key")
		r.h.requireValue(r.T, r.agent, "k", "v")
	})
}

func TestFieldSchemasAreFetchedOnDemandAndOnce(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		s := r.service("s", `bool on = 1 [json_name = "`+strings.Repeat("x", 300<<10)+`"];`)
		requireCalls := func(want uint64, f func()) {
			r.Helper()
			before := handledCalls(r.T, s.node)
			f()
			time.Sleep(schemaDelay)
			if got := handledCalls(r.T, s.node) - before; got != want {
				r.Errorf("the service has handled %d calls, want %d", got, want)
			}
		}
		other := r.service("other", "")
		readOnly := "tcp://" + testnode.Serve(r.T, admin.Serve, admin.ReadOnlyHandler(other.node, admin.Config{ClusterState: other.store}))
		requireCalls(0, func() {
			r.h.kv(r.T, r.agent, "list")
			r.h.requireFailure(r.T, exitNotJoined, "use the main address", "field", "get", "Control.on", "-admin", readOnly)
		})
		read := func() {
			for range 3 {
				r.want("get Control.on", exitFailure, "is not set")
			}
		}
		requireCalls(1+3, read) // the list of types, and the parts of the schema
		requireCalls(1, read)
	})
}

func handledCalls(t *testing.T, node *gossip.Node) uint64 {
	client, _ := memoryHost(t).newClient("tcp://" + testnode.Serve(t, admin.Serve, admin.Handler(node, admin.Config{})))
	defer client.Close()
	status, err := client.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return callCountersOf(status).Handled
}

func TestFieldPagesOfALargeMap(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		r.service("s", "map<int32, bool> seen = 1;").fill(r.T, 1, 1200)
		r.want("list Control.seen", exitDone, "VALUE 0 true 1 true 2 true", "999 true 1000 true", "1199 true")
		for query, keys := range map[string]string{"limit=2": "0 1", "limit=3&after=8": "9 10 11", "limit=2&after=7&prefix=7": "70 71", "after=1198": "1199"} {
			want := "200 "
			for key := range strings.FieldsSeq(keys) {
				want += `{"key":"` + key + `","value":true}` + "\n"
			}
			if got := r.request(r.address+"/v1/fields/entries?field=Control.seen&"+query, ""); got != want {
				r.Errorf("%s: got %s", query, got)
			}
		}
	})
}

func TestFieldPageChangesNothingWithoutEdit(t *testing.T) {
	withFieldRig(t, func(r *fieldRig) {
		r.service("s", controlFields)
		link := func(args ...string) string {
			return r.h.servedPage(r.T, append([]string{"ui", "-admin", r.address, "-web", "127.0.0.1:0"}, args...)...) + "state/"
		}
		const keys, change = "keys?field=Control.flags", `{"action":"set","field":"Control.flags","key":"k","text":"true"}`
		requireAll(r.T, r.request(link("-edit")+"change", change), "200 ")

		agent := r.h.startKV(r.T, "web", "-set", "cluster=test", "-set", "probe_interval=1s", "-join", r.agent.bound, "-web", "127.0.0.1:0")
		time.Sleep(schemaDelay)
		for _, url := range []string{link(), r.h.pageOf(r.T, agent) + "state/"} {
			requireAll(r.T, r.request(url+"fields", ""), "app.v1.Control.flags", `"can_edit":false`)
			requireAll(r.T, r.request(url+keys, ""), `{"key":"k","json":"true"`)
			requireAll(r.T, r.request(url+"change", change), "405 ")
		}
	})
}
