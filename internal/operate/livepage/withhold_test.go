package livepage

import (
	"testing"

	"github.com/hearsay-gossip/hearsay"
)

func TestFindingsLoseKeysAndValues(t *testing.T) {
	for _, c := range []struct{ kind, problem, want string }{
		{"shard_store_failed", "sharded/links: cannot parse secret", "sharded/links: the store has returned an error " + withheld},
		{"shard_handler_stuck", `sharded: the handler for the key "secret" has run`, "sharded: a handler is stuck, and blocks its shard " + withheld},
		{"shard_key_failed", `sharded/a"b: the key "sharded/secret: x" is bad`, "some keys cannot be read or replicated " + withheld},
		{"shard_of_a_later_release", "sharded/links: secret", "sharded/links: " + withheld},
		{"shard_below_copies", "sharded/links: the shards 1-3 are few", "sharded/links: the shards 1-3 are few"},
		{"job_failed", `the job "a" has failed: load: sharded: secret is invalid`, `the job "a" has failed: load: sharded: ` + withheld},
		{"job_failed", `the job "a" has failed: /sharded/x key "secr`, `the job "a" has failed: /sharded/x key ` + withheld},
		{"job_failed", `the job "a" has failed: "key \"secret\": x"`, `the job "a" has failed: "key ` + withheld},
		{"job_failed", `the job "rotate key" has failed: no route`, `the job "rotate key" has failed: no route`},
	} {
		given := []hearsay.Finding{{Kind: c.kind, Problem: c.problem}}
		if got := withoutKeys(given)[0].Problem; got != c.want || given[0].Problem != c.problem {
			t.Errorf("%s: got %s, want %s; the original is %s", c.kind, got, c.want, given[0].Problem)
		}
	}
}
