package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// Staging begins with a copy of production's file, and its host then moves to production.
func TestFileOfStagingNeedsTheWordOfAnOperator(t *testing.T) {
	inBubble(t, func(t *testing.T, h host) {
		original, copied := filepath.Join(t.TempDir(), "kv.db"), filepath.Join(t.TempDir(), "kv.db")
		production := h.startKV(t, "a", "-kv-file", original)
		h.kv(t, production, "set", "customer", "paying")
		h.kv(t, production, "set", "database", "production", "-wait", "1")
		if err := os.CopyFS(filepath.Dir(copied), os.DirFS(filepath.Dir(original))); err != nil {
			t.Fatal(err)
		}
		staging := h.startKV(t, "b", "-kv-file", copied)
		h.requireValue(t, staging, "customer", "paying")
		h.kv(t, staging, "remove", "customer")
		h.kv(t, staging, "set", "database", "staging")
		h.mustRun(t, "leave", "-admin", staging.address)
		staging.requireEnd(t, exitDone)

		moved := h.startKV(t, "b", "-kv-file", copied, "-join", production.bound)
		time.Sleep(10 * time.Second)
		finding := moved.await(t, "clusterstate-set-aside")
		aside := regexp.MustCompile(`hearsay kv import -dry-run '(.*)'`).FindStringSubmatch(finding)[1]
		requireAll(t, h.kv(t, moved, "import", "-dry-run", aside), "database")
		for _, a := range []agentUnderTest{production, moved} {
			h.requireValue(t, a, "customer", "paying")
			h.requireValue(t, a, "database", "production")
		}
		h.kv(t, moved, "import", aside, "-wait", "all")
		h.requireValue(t, production, "database", "staging")
	})
}
