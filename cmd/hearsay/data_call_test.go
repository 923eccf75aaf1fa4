package main

import (
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/internal/test/testproto"
	"github.com/hearsay-gossip/hearsay/wire"
)

// callees is a cluster of the members a, b and c. a has the admin API, and no handler.
type callees struct {
	nodes   []*gossip.Node
	address string
	// echoes counts the calls of the methods that return their request.
	echoes atomic.Int32
	// hanging receives a value when a handler of "hang" begins.
	hanging chan struct{}
}

const hostileText = "a\x1b[2J\u009b\u202e\nb"

func startCallees(t *testing.T) *callees {
	t.Helper()
	c := &callees{nodes: cluster(t, plain, "a", "b", "c"), hanging: make(chan struct{}, 10)}
	c.address = serveAdmin(t, c.nodes[0])
	echo := func(_ context.Context, request []byte) ([]byte, error) { c.echoes.Add(1); return request, nil }
	hang := func(context.Context, []byte) ([]byte, error) {
		c.hanging <- struct{}{}
		<-t.Context().Done()
		return nil, nil
	}
	fail := func(context.Context, []byte) ([]byte, error) { return nil, errors.New(hostileText) }
	endpoint := func(name string) gossip.Signature {
		return gossip.Signature{Name: name, Request: new(hearsayv1.Endpoint), Response: new(hearsayv1.Endpoint)}
	}
	text := func(name string) gossip.Signature {
		return gossip.Signature{Name: name, Request: new(wire.StringValue), Response: new(wire.StringValue)}
	}
	first, second := c.nodes[1].HandleCalls, c.nodes[2].HandleCalls
	if err := errors.Join(
		first(endpoint("net/echo"), echo), second(endpoint("net/echo"), echo),
		first(text("text"), echo), second(text("text"), fail),
		first(endpoint("changed"), echo), second(text("changed"), echo),
		first(text("mixed"), echo), second(gossip.Signature{Name: "mixed"}, echo),
		first(gossip.Signature{Name: "plain"}, echo), second(gossip.Signature{Name: hostileText}, echo),
		first(gossip.Signature{Name: "hang"}, echo), second(gossip.Signature{Name: "hang"}, hang),
	); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCall(t *testing.T) {
	// withCallees runs a subtest with a cluster of its own.
	withCallees := func(name string, test func(*testing.T, host, *callees)) {
		runInBubble(t, name, func(t *testing.T, h host) {
			c := startCallees(t)
			t.Setenv(adminVariable, c.address)
			test(t, h, c)
		})
	}
	const endpoint = `{"transport":"udp","ip":"","port":0,"scope":""}`
	for _, test := range []struct {
		name           string
		args           []string
		code           int
		stdout, stderr string
	}{
		{"all with the method", []string{"net/echo", `{"transport":"udp"}`}, 0, "b  " + endpoint + "\nc  " + endpoint + "\n", "not called: a\n"},
		{"named member without it", []string{"text", "-member", "a", "-member", "b"}, 1, "a  error: the member does not handle this method\nb  \"\"\n", "1 of 2 failed: a"},
		{"unknown member", []string{"text", "-member", "x"}, 1, "", "no member has this ID; hearsay members"},
		{"control characters", []string{"text", `"\u009b"`}, 1, `b  "\u009b"` + "\n" + `c  error: a\u001b[2J\u009b\u202e\nb` + "\n", "1 of 2 failed: c"},
		{"plain bytes", []string{"plain", "a\xff"}, 0, `b  "a\xff"` + "\n", ""},
		{"plain bytes and JSON", []string{"mixed", `"x"`}, 1, "", "some members take plain bytes"},
		{"schema of each member", []string{"changed"}, 0, "b  " + strings.Replace(endpoint, "udp", "", 1) + "\nc  \"\"\n", ""},
		{"timeout", []string{"hang", "-timeout", "1s"}, 1, "b  \"\"\nc  error: the member has not answered in time; the handler may have run\n", ""},
		{"too large", []string{"plain", strings.Repeat("x", gossip.MaxCallBytes+1)}, 1, "", "a call is limited to 262144"},
		{"fields", []string{"-list", "text"}, 0, "METHOD  REQUEST                         RESPONSE                        MEMBERS\n" +
			`text    google.protobuf.StringValue ""  google.protobuf.StringValue ""  b c` + "\n", ""},
		{"list of none", []string{"-member", "a"}, 0, "these members handle no method\n", ""},
		{"raw bytes", []string{"plain", "a\xff", "-raw"}, 0, "a\xff", ""},
		{"raw JSON", []string{"text", `"x"`, "-raw"}, 1, `"x"` + "\n", "c  error: a"},
		{"text in JSON", []string{"plain", "x", "-json"}, 0, "[\n  {\n    \"member\": \"b\",\n    \"bytes\": \"eA==\",\n    \"text\": \"x\"\n  }\n]\n", ""},
		{"only spaces", []string{"text", " "}, 2, "", "it contains only white space"},
		{"filter", []string{"plain", "x", "-zone", "eu"}, 0, `b  "x"` + "\n", "not called: a c"},
		{"filter without match", []string{"plain", "-role", "db"}, 1, "", `no live member has role "db", so nobody was called`},
		{"remedy with filter", []string{"plian", "-zone", "eu"}, 1, "", "hearsay call -zone eu plain"},
		{"list with request", []string{"-list", "text", "{}"}, 2, "", "-list calls nothing"},
	} {
		withCallees(test.name, func(t *testing.T, h host, _ *callees) {
			code, stdout, stderr := h.invoke(t, append([]string{"call"}, test.args...)...)
			if code != test.code || stdout != test.stdout || !strings.Contains(stderr, test.stderr) {
				t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
			}
		})
	}
	withCallees("list", func(t *testing.T, h host, _ *callees) {
		requireAll(t, strings.Join(strings.Fields(h.mustRun(t, "call")), " "), "net/echo hearsay.v1.Endpoint hearsay.v1.Endpoint b c",
			"plain bytes bytes b", "changed google.protobuf.StringValue google.protobuf.StringValue c", `"a\x1b[2J\u009b\u202e\nb" bytes`)
	})
	withCallees("JSON", func(t *testing.T, h host, _ *callees) {
		_, stdout, _ := h.invoke(t, "call", "text", `"x"`, "-json")
		var answers []answer
		if err := json.Unmarshal([]byte(stdout), &answers); err != nil || len(answers) != 2 || string(answers[0].Response) != `"x"` ||
			answers[1].Error != hostileText || answers[1].Failure != admin.FailureHandler || strings.ContainsAny(stdout, "\u009b\u202e") {
			t.Errorf("%q, %v", stdout, err)
		}
	})
	withCallees("largest request on standard input", func(t *testing.T, h host, _ *callees) {
		request := strings.Repeat("x", gossip.MaxCallBytes)
		h.stdin = strings.NewReader(request)
		if code, out, errs := h.invoke(t, "call", "plain", "-"); code != exitDone || out != `b  "`+request+"\"\n" {
			t.Errorf("exit code %d, %.50q, %s", code, out, errs)
		}
	})
	withCallees("completion", func(t *testing.T, h host, _ *callees) {
		_, methods, _ := h.invoke(t, "__complete", "call", "")
		_, members, _ := h.invoke(t, "__complete", "call", "-member", "")
		if methods != "changed\nhang\nmixed\nnet/echo\nplain\ntext\n:4\n" || members != "a\nb\nc\n:4\n" {
			t.Errorf("%q, %q", methods, members)
		}
	})
	withCallees("status", func(t *testing.T, h host, _ *callees) {
		h.mustRun(t, "call")
		requireAll(t, h.mustRun(t, "status"), "\ncalls ", " made, ")
	})
	withCallees("crashed member", func(t *testing.T, h host, c *callees) {
		_ = c.nodes[2].Close()
		if code, stdout, _ := h.invoke(t, "call", "plain", "x", "-timeout", "1s"); code != 1 || !strings.HasPrefix(stdout, "b  \"x\"\nc  error: ") {
			t.Errorf("exit code %d\n%s", code, stdout)
		}
	})
}

// TestRemediesOfCallWork passes the last line of each error to a shell, and runs the command
// with the words that the shell has found.
func TestRemediesOfCallWork(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("sh"); err != nil {
		testenv.Unavailable(t, "no shell: %v", err)
	}
	inBubble(t, func(t *testing.T, h host) {
		c := startCallees(t)
		for _, test := range []struct {
			args          []string
			cause, output string
		}{
			{[]string{"net/ehco", `{"port":7}`}, "no member handles net/ehco, did you mean net/echo?", `"port":7`},
			{[]string{"ECHO"}, "did you mean net/echo?", `"port":0`},
			{[]string{"net/echo", ""}, "the request is empty", `"port":0`},
			{[]string{"unheard-of"}, "to list the methods", "METHOD"},
			{[]string{"plain", "-member", "c", "--", "-it's"}, "plain is handled by b, not by c", `b  "-it's"`},
			{[]string{"net/echo", `{"prot": 7}`}, `unknown field "prot"`, `"port":7`},
			{[]string{"net/echo", `{"colour":7}`}, "use this template", `"port":0`},
			{[]string{"text", "it's", "-member", "b"}, "the request is not a valid google.protobuf.StringValue", `b  "it's"`},
			{[]string{"changed", `{"port":7}`}, "does not fit that of c", `"port":7`},
		} {
			c.echoes.Store(0)
			code, stdout, stderr := h.invoke(t, append([]string{"call", "-admin", c.address}, test.args...)...)
			if code == 0 || stdout != "" || !strings.Contains(stderr, test.cause) || c.echoes.Load() > 0 {
				t.Errorf("%q: exit code %d, %d calls\n%s%s", test.args, code, c.echoes.Load(), stdout, stderr)
				continue
			}
			t.Log(stderr)
			lines := strings.Split(strings.TrimSpace(stderr), "\n")
			words, err := exec.Command("sh", "-c", `hearsay() { printf '%s\n' "$@"; }; `+lines[len(lines)-1]).Output()
			if err != nil {
				t.Fatalf("%s: %v", stderr, err)
			}
			if code, out, errs := h.invoke(t, strings.Split(strings.TrimSuffix(string(words), "\n"), "\n")...); code != exitDone || !strings.Contains(out, test.output) {
				t.Errorf("%s: exit code %d\n%s%s", stderr, code, out, errs)
			}
		}
	})
}

func TestObserverCannotCall(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		seed := cluster(t, plain, "a")[0].LocalAddr().String()
		observer, err := h.Start(testenv.Context(t), gossip.Config{NodeID: "o", Cluster: "test", Transport: plain("o"), Seeds: []string{seed}, Observer: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = observer.Close() })
		h.requireFailure(t, exitFailure, "only members can call: give the address", "call", "text", "-admin", serveAdmin(t, observer))
	})
}

func TestPageShowsOpenCalls(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		c := startCallees(t)
		ctx := testenv.Context(t)
		go func() { _, _ = c.nodes[0].Call(ctx, "hang", nil, "b", "c") }()
		<-c.hanging
		awaitFrame(t, h.servedPage(t, "ui", "-admin", c.address, "-web", "127.0.0.1:0"), func(f *frame.Frame) bool {
			return len(f.Calls) == 1 && f.Calls[0].Method == "hang" && strings.Join(f.Calls[0].Awaited, ",") == "c" && f.Traffic.CallsStarted == 2
		})
	})
}

// described is a message with the schema that it holds.
type described string

func (d described) ProtoDescriptor() (set, name string) { return string(d), testproto.ControlName }

func TestMembersAnswerCallsByTheirOwnNames(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "old", "canary")
		for i, fields := range []string{"string name = 1;", "string display_name = 1; bool added = 2;"} {
			set, _ := testproto.Control(t, fields)
			answer := func(context.Context, []byte) ([]byte, error) { return []byte("\n\x01x"), nil }
			if err := nodes[i].HandleCalls(gossip.Signature{Name: "get", Request: described(set), Response: described(set)}, answer); err != nil {
				t.Fatal(err)
			}
		}
		requireAll(t, h.mustRun(t, "call", "get", "{}", "-admin", serveAdmin(t, nodes[0])), `{"name":"x"}`, `{"displayName":"x","added":false}`)
	})
}

func TestCallWithTheSchemaOfAnotherMemberIsChecked(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		nodes := cluster(t, plain, "a", "b")
		ignore := func(context.Context, []byte) ([]byte, error) { return nil, nil }
		hideSchema := func(ctx context.Context, call gossip.CallInfo, next func(context.Context) error) error {
			if call.Method == gossip.DescribeMethods.Name() {
				return errors.New("refused")
			}
			return next(ctx)
		}
		if err := errors.Join(
			nodes[0].HandleCalls(gossip.Signature{Name: "set", Request: new(wire.Int32Value), Response: new(wire.Empty)}, ignore),
			nodes[1].HandleCalls(gossip.Signature{Name: "set", Request: new(wire.BoolValue), Response: new(wire.Empty)}, ignore),
			gossip.Intercept(nodes[1], hideSchema),
		); err != nil {
			t.Fatal(err)
		}
		_, stdout, stderr := h.invoke(t, "call", "set", "7", "-admin", serveAdmin(t, nodes[0]))
		requireAll(t, stdout+stderr, "field 1 as int32 instead of bool", "1 of 2 failed: b")
	})
}
