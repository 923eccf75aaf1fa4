//go:build unix

package compat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
	"github.com/hearsay-gossip/hearsay/wire"
)

// callSizes are those of the first call of a member, of a later one, and of some in pieces.
var callSizes = []int{0, 100, 10_000, 200_000}

// testCalls lets an agent of each version call a member of each version, which runs testdata/echo.
func testCalls(c *cluster, released, today version) {
	callers := []*agent{c.start("n1", released, today, anyPort), c.start("n2", today, released, anyPort)}
	receivers := map[string]version{"n3": released, "n4": today}
	for id, v := range receivers {
		v.start(c.t, id, "echo", append([]string{c.file()}, settingsOf(id, "seeds="+callers[0].bound(c.network))...)...)
	}
	for _, a := range callers {
		a.operate("wait", "-members", "4")
		for id := range receivers {
			testenv.Eventually(c.t, "the handlers of "+id, func() bool {
				m, _ := a.client.MetadataOf(c.t.Context(), id) // it fails until the state has arrived
				return m.Version == "ready"
			})
			a.checkCalls(id)
		}
		a.checkContact(c.network)
	}
	c.checkHeadersAndCodes(callers[0], "n3")
}

// checkHeadersAndCodes sends headers to a released member, and the code of an error to a released agent.
func (c *cluster) checkHeadersAndCodes(caller *agent, member string) {
	t, n := c.t, c.startNode("n5", caller.bound(c.network))
	echo := hearsay.NewMethod[wire.StringValue, wire.StringValue]("compat/echo")
	must(t, echo.Handle(n, func(context.Context, *wire.StringValue) (*wire.StringValue, error) {
		return nil, hearsay.WithCode(errors.New("the reason"), 404)
	}))
	caller.operate("wait", "-members", "5")
	for _, headerBytes := range []int{1, 8000} {
		for _, size := range callSizes {
			ctx, text := hearsay.WithHeader(testenv.Context(t), "name", strings.Repeat("h", headerBytes)), strings.Repeat("x", size)
			if response, err := echo.Call(ctx, n, member, &wire.StringValue{Value: text}); err != nil || response.Value != member+": "+text {
				t.Errorf("%d bytes with a header of %d get a wrong response, or the error %v", size, headerBytes, err)
			}
		}
	}
	answers, err := caller.client.Call(testenv.Context(t), echo.Name(), nil, admin.Receivers{Members: []string{n.ID()}})
	if err != nil || answers[0].Failure != admin.FailureHandler || answers[0].Error != "the reason" {
		t.Errorf("an error with a code arrives as %+v, %v", answers, err)
	}
}

// checkCalls lets the agent make calls with each outcome.
func (a *agent) checkCalls(member string) {
	call := func(method, text string) admin.Answer {
		request := (&wire.StringValue{Value: text}).AppendTo(nil)
		answers, err := a.client.Call(testenv.Context(a.t), method, request, admin.Receivers{Members: []string{member}})
		if err != nil || len(answers) != 1 {
			a.t.Fatalf("%v calls %s of %s: %v, %v", a, method, member, answers, err)
		}
		return answers[0]
	}
	for _, size := range callSizes {
		var text strings.Builder // with pieces that differ
		for text.Len() < size {
			fmt.Fprint(&text, text.Len(), " ")
		}
		var response wire.StringValue
		if answer := call("compat/echo", text.String()); response.Unmarshal(answer.Response) != nil || response.Value != member+": "+text.String() {
			a.t.Errorf("%v calls %s with %d bytes, and gets %.100q with the error %q", a, member, size, answer.Response, answer.Error)
		}
	}
	if answer := call("compat/fail", "the reason"); answer.Failure != admin.FailureHandler || !strings.Contains(answer.Error, "the reason") {
		a.t.Errorf("%v calls a handler of %s that fails: %+v", a, member, answer)
	}
	if answer := call("compat/unknown", ""); answer.Failure != admin.FailureNoHandler || !answer.NotCalled {
		a.t.Errorf("%v calls a method that %s lacks: %+v", a, member, answer)
	}
	// The command first asks the member for the schema of the method.
	var answers []struct{ Response string }
	must(a.t, json.Unmarshal(a.operate("call", "compat/echo", `"text"`, "-member", member, "-json"), &answers))
	if len(answers) != 1 || answers[0].Response != member+": text" {
		a.t.Errorf("%v calls %s with JSON: %+v", a, member, answers)
	}
}

// testRollingRestarts restarts two members of today in turn, while a third calls both all the time.
func testRollingRestarts(c *cluster, _, today version) {
	t := c.t
	seed := c.start("n1", today, today, anyPort).bound(c.network)
	caller, echo := c.startNode("n2", seed), hearsay.NewMethod[wire.StringValue, wire.StringValue]("compat/echo")
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	ids := []string{"n3", "n4"}
	var handled, refused [2]atomic.Int64
	for i, text := range slices.Repeat([]string{"", "slowly", strings.Repeat("large", 20_000)}, 2) {
		callers.Go(func() {
			for ctx.Err() == nil {
				switch _, err := echo.Call(ctx, caller, ids[i%2], &wire.StringValue{Value: text}); {
				case err == nil:
					handled[i%2].Add(1)
				case errors.Is(err, hearsay.ErrNotCalled):
					refused[i%2].Add(1)
					_ = caller.WaitMembers(ctx, 1, func(m hearsay.Member) bool { return m.ID == ids[i%2] }) // it fails at the end
				case ctx.Err() == nil:
					t.Errorf("a call of %d bytes is in doubt: %v", len(text), err)
				}
			}
		})
	}
	var running [2]*child
	for i := range 8 {
		if p := running[i%2]; p != nil {
			p.terminate()
			p.checkExit()
		}
		before := handled[i%2].Load()
		running[i%2] = today.start(t, ids[i%2], "echo", append([]string{c.file()}, settingsOf(ids[i%2], "seeds="+seed)...)...)
		testenv.Eventually(t, "calls of "+ids[i%2], func() bool { return handled[i%2].Load() > before+30 })
	}
	t.Logf("%d calls were handled, and %d refused", handled[0].Load()+handled[1].Load(), refused[0].Load()+refused[1].Load())
}

// startNode starts a node of today in this process, with the files of the cluster.
func (c *cluster) startNode(id, seed string) *hearsay.Node {
	c.t.Helper()
	cfg := loadConfig(c.t, c.file(), settingsOf(id, "seeds="+seed))
	n, err := hearsay.Start(c.t.Context(), cfg)
	must(c.t, err)
	c.t.Cleanup(func() { _ = n.Close() })
	return n
}
