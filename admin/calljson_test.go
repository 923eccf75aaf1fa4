package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hearsay-gossip/hearsay"
	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// typeNamer knows the method "own". It encodes each request as the name of its type, and 0 fits no BoolValue.
type typeNamer struct{}

func (typeNamer) Describe(name string) (Method, bool) {
	return Method{RequestType: "Own"}, name == "own"
}

func (typeNamer) Conversions(m Method) (request, response func([]byte) ([]byte, error)) {
	name := strings.TrimPrefix(m.RequestType, "google.protobuf.")
	request = func(text []byte) ([]byte, error) {
		if name == "BoolValue" && string(text) == "0" {
			return nil, errors.New("unfit")
		}
		return []byte(name), nil
	}
	return request, func(encoded []byte) ([]byte, error) { return json.Marshal(string(encoded)) }
}

// requireAnswer posts a call, and looks for a text in the answer without its indentation.
func requireAnswer(t *testing.T, handler http.Handler, body, want string) {
	t.Helper()
	text, _ := io.ReadAll(sendBody(t, handler, "/v1/call", body).Body)
	var line bytes.Buffer
	if err := json.Compact(&line, text); err != nil || !strings.Contains(line.String(), want) {
		t.Errorf("%.200s: got %.400s, want %s", body, &line, want)
	}
}

func TestCallTakesTextAndJSON(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b", "c", "d")
		var calls atomic.Int32
		counted := func(_ context.Context, request []byte) ([]byte, error) { calls.Add(1); return request, nil }
		handle(t, nodes[0], "own", echo)
		handle(t, nodes[0], "binary", func(context.Context, []byte) ([]byte, error) { return []byte("\"\xff\""), nil })
		handle(t, nodes[1], "m", counted)
		if err := errors.Join(
			nodes[2].HandleCalls(hearsay.Signature{Name: "m", Request: new(wire.BoolValue), Response: new(wire.Empty)}, counted),
			nodes[3].HandleCalls(hearsay.Signature{Name: "m", Request: new(wire.StringValue), Response: new(wire.Empty)}, counted),
		); err != nil {
			t.Fatal(err)
		}
		handler := Handler(nodes[0], Config{Converter: typeNamer{}})
		requireAnswer(t, handler, `{"method":"m","json":0}`, `json is not a valid google.protobuf.BoolValue for \"c\", so nobody was called`)
		requireAnswer(t, handler, `{"method":"m","json":1,"text":""}`, "give one of request, text and json")
		requireAnswer(t, handler, `{"method":"m","text":"`+strings.Repeat("x", hearsay.MaxCallBytes+1)+`"}`, `"too_large"`)
		requireAnswer(t, Handler(nodes[0], Config{}), `{"method":"m","json":1}`, "without a JSON converter")
		if calls.Load() > 0 {
			t.Errorf("refused requests have made %d calls", calls.Load())
		}
		for body, want := range map[string]string{
			`{"method":"m","json":[1]}`:                         `"not_called":true},{"member":"b","json":[1]},{"member":"c","json":"BoolValue"},{"member":"d","json":"StringValue"}]`,
			`{"method":"m","json":1,"members":["d","b","x"]}`:   `[{"member":"d","json":"StringValue"},{"member":"b","json":1},{"member":"x","failure":"gone"`,
			`{"method":"own","json":1,"members":["a"]}`:         `[{"member":"a","json":"Own"}]`,
			`{"method":"own","text":"é","members":["a"]}`:       `[{"member":"a","text":"é"}]`,
			`{"method":"own","text":"","members":["a"]}`:        `[{"member":"a","text":""}]`,
			`{"method":"own","request":"eA==","members":["a"]}`: `[{"member":"a","response":"eA=="}]`,
			`{"method":"binary","text":"","members":["a"]}`:     `[{"member":"a","response":"Iv8i"}]`,
			`{"method":"binary","json":1,"members":["a"]}`:      `"response":"Iv8i","failure":"invalid_response"`,
		} {
			requireAnswer(t, handler, body, want)
		}
		_ = nodes[3].Close()
		requireAnswer(t, handler, `{"method":"m","json":1,"timeout":"1s"}`, `{"member":"c","json":"BoolValue"},{"member":"d","failure":"no_answer"`)
	})
}

func TestMemberWithTwoDescriptionsCountsOnce(t *testing.T) {
	list := &hearsayv1.MethodList{Methods: []hearsayv1.MethodDescription{{Name: "m"}, {Name: "m"}, {Name: "m", RequestType: "T"}}}
	found, _ := methodsOf([]hearsay.Answer[*hearsayv1.MethodList]{{Member: "a", Response: list}}, nil)
	if all := oneForEachMember(found.Methods); len(all) != 1 || len(all[0].Members) != 1 {
		t.Errorf("%+v", all)
	}
}

func TestJSONOfMemberCannotBreakAnswer(t *testing.T) {
	nested := func(depth int, content string) []byte {
		return []byte(strings.Repeat(`["\"]",`, depth) + content + strings.Repeat("]", depth))
	}
	if err := checkJSON(nested(maxJSONDepth, `"`+strings.Repeat("[,", 100_000)+`"`)); err != nil {
		t.Error(err)
	}
	for _, text := range [][]byte{nested(maxJSONDepth+1, "0"), nested(maxJSONDepth, strings.Repeat("0,", 100_000)+"0"), []byte("{")} {
		if checkJSON(text) == nil {
			t.Errorf("%.20s with %d bytes is accepted", text, len(text))
		}
	}
}

func TestFilterChoosesReceivers(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		seeds := []string{start(t, hearsay.Config{NodeID: "a", Roles: []string{"web"}, Zone: "eu"}).LocalAddr().String()}
		start(t, hearsay.Config{NodeID: "b", Roles: []string{"web"}, Labels: map[string]string{"shard": "7"}, Seeds: seeds})
		node := start(t, hearsay.Config{NodeID: "c", Zone: "eu", Seeds: seeds})
		client, web := clientOf(t, node), Filter{Role: []string{"web"}}
		for want, to := range map[string]Receivers{
			"ab": {Filter: web}, "a": {Filter: web, Members: []string{"a", "c"}}, "": {Filter: web, Members: []string{"c"}},
			"b": {Filter: Filter{Label: []string{"shard=7"}}}, "ac": {Filter: Filter{Zone: []string{"eu"}}},
		} {
			answers, err := client.Call(testenv.Context(t), "m", nil, to)
			got := ""
			for _, a := range answers {
				got += a.Member
			}
			if refusal, _ := errors.AsType[*Error](err); got != want || want == "" && (refusal == nil || refusal.Code != CodeNoMatch) {
				t.Errorf("%+v: called %q, %v", to, got, err)
			}
		}
		for _, filter := range []string{`"role":[]`, `"zone":[""]`, `"label":["=7"]`} {
			requireAnswer(t, Handler(node, Config{}), `{"method":"m",`+filter+`}`, `"bad_request"`)
		}
	})
}

// numberSchema gives each method an Int32Value as its request, and encodes all JSON as 7.
type numberSchema struct{}

func (numberSchema) Describe(name string) (Method, bool) {
	return Method{Name: name, RequestType: "google.protobuf.Int32Value", ResponseType: "google.protobuf.Empty"}, true
}

func (numberSchema) Conversions(Method) (request, response func([]byte) ([]byte, error)) {
	request = func([]byte) ([]byte, error) { return (&wire.Int32Value{Value: 7}).AppendTo(nil), nil }
	return request, func([]byte) ([]byte, error) { return nil, nil }
}

func TestCallWithTheNodesOwnSchemaIsChecked(t *testing.T) {
	testenv.Virtual(t, func(t *testing.T) {
		nodes := cluster(t, "a", "b")
		err := nodes[1].HandleCalls(hearsay.Signature{Name: "m", Request: new(wire.BoolValue), Response: new(wire.Empty)}, echo)
		if err != nil {
			t.Fatal(err)
		}
		handler := Handler(nodes[0], Config{Converter: numberSchema{}})
		requireAnswer(t, handler, `{"method":"m","json":7,"members":["b"]}`, "field 1 as int32 instead of bool")
	})
}
