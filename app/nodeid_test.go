package app

import (
	"os"
	"testing"
	"time"
)

// The state file then names the new ID, and the vote the old one.
func TestRemediesOfAForeignVoteWork(t *testing.T) {
	for _, remedy := range []string{"node_id=old", "-set agent.keep_node_id=true", ""} {
		t.Run(remedy, func(t *testing.T) {
			inEmptyDirectory(t, func(t *testing.T) {
				stop := launch(t, "-id old", startNotes)
				want(t, ask(t, "PUT", "127.0.0.1:8080/a?kept"), "200 kept")
				must(t, stop())
				must(t, os.WriteFile("data/node.state", []byte(`{"version":1,"cluster":"hearsay","node_id":"new","counter":1}`), 0o600))
				stop = launch(t, remedy, startNotes)
				time.Sleep(10 * time.Second)
				want(t, ask(t, "GET", "127.0.0.1:8080/a"), "200 kept")
				must(t, stop())
				state, err := os.ReadFile("data/node.state")
				must(t, err)
				want(t, string(state), `"node_id":"old"`)
			})
		})
	}
}
