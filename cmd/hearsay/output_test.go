package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestTextsOfMembersAreEscapedInEveryOutput(t *testing.T) {
	testenv.Slow(t)
	inBubble(t, func(t *testing.T, h host) {
		const odd = "\x1b\u009b\u202e\x7f\U000e0001"
		check := func(name, text string) {
			t.Helper()
			if i := strings.IndexFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }); i >= 0 {
				t.Errorf("%s prints %q", name, text[i:min(len(text), i+20)])
			}
		}
		first := h.startAgent(t, "a"+odd)
		t.Setenv(adminVariable, first.address)
		watches := []*running{h.begin(t, "watch"), h.begin(t, "watch", "-json")}
		second := h.startAgent(t, "b"+odd, "-join", first.bound, "-set", "zone=z"+odd, "-set", "labels=l"+odd+"=v"+odd, "-set", "probe_interval=200ms")
		second.await(t, "agent joined")
		time.Sleep(5 * time.Second)
		for _, command := range []string{"members", "status", "doctor", "keys", "keys -all", "state get", "shards", "call"} {
			for _, flag := range []string{"", " -json"} {
				code, out, errs := h.invoke(t, strings.Fields(command+flag)...)
				if check(command+flag, out+errs); code == exitUsage || flag != "" && out != "" && !json.Valid([]byte(out)) {
					t.Errorf("%s%s: exit code %d, %s%s", command, flag, code, out, errs)
				}
			}
		}
		var metadata []struct{ ID string }
		if err := json.Unmarshal([]byte(h.mustRun(t, "state", "get", "-json")), &metadata); err != nil || metadata[1].ID != "b"+odd {
			t.Errorf("the JSON has lost its meaning: %q, %v", metadata, err)
		}
		metrics := h.mustRun(t, "status", "-metrics")
		check("status -metrics", metrics)
		requireAll(t, metrics, `"a\\u001b\\u009b`)
		for _, args := range [][]string{{"forget", "b" + odd}, {"state", "get", "c" + odd}, {"state", "set", "version=" + odd}, {"wait", "-members", "3"}} {
			_, out, errs := h.invoke(t, args...)
			check(args[0], out+errs)
		}
		for _, r := range append(watches, first.running, second.running) {
			check("watch or the log", r.printed.String())
		}
	})
}
