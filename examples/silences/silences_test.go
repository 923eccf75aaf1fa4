package main

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/examples/internal/processes"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestMain(m *testing.M) {
	processes.Run(m, func() {
		confirmTimeout, stopTimeout, headerTimeout = testenv.Hung, testenv.Hung, testenv.Hung // a busy machine must fail nothing
		main()
	})
}

// endsOf returns the ends of the silences in an answer to GET, by ID, or nil.
func endsOf(answer string) map[string]time.Time {
	var active []listed
	if body, ok := strings.CutPrefix(answer, "200 "); !ok || json.Unmarshal([]byte(body), &active) != nil {
		return nil
	}
	ends := map[string]time.Time{}
	for _, s := range active {
		ends[s.ID] = s.Ends
	}
	return ends
}

func TestSilencesOutliveAllProcesses(t *testing.T) {
	testenv.Long(t)
	for transport, dataFlag := range map[string]string{"udp": "-data-dir", "quic": "-data", "tcp": "-data-dir"} {
		t.Run(transport, func(t *testing.T) {
			c, dir := processes.New(t, "silences", "/silences", transport), t.TempDir()
			c.Flags = func(id string) []string { return []string{dataFlag, filepath.Join(dir, id)} }
			c.StartAll()
			members := []string{"silences-0", "silences-1", "silences-2"}
			change := func(method string, member int, path string) (id string) {
				t.Helper()
				answer := c.Request(method, members[member], path, "")
				id, ok := strings.CutPrefix(answer, "200 ")
				if !ok {
					t.Fatalf("%s %s: %s", method, path, answer)
				}
				return strings.TrimSpace(id)
			}
			await := func(what string, holds func(map[string]time.Time) bool) {
				t.Helper()
				for _, member := range members {
					testenv.Eventually(t, what+" at "+member, func() bool {
						ends := endsOf(c.Request(http.MethodGet, member, "/silences", ""))
						return ends != nil && holds(ends)
					})
				}
			}
			// A member can be ready before it knows of the others. With their silences, it does.
			for _, member := range members {
				c.Request(http.MethodPost, member, "/silences?match=a=b&for=1h", "")
			}
			await("three silences", func(ends map[string]time.Time) bool { return len(ends) == 3 })

			kept, expired := change(http.MethodPost, 0, "/silences?match=a=b&for=1h"), change(http.MethodPost, 1, "/silences?match=c=d&for=1h")
			await("five silences", func(ends map[string]time.Time) bool { return len(ends) == 5 })
			firstEnd := endsOf(c.Request(http.MethodGet, members[0], "/silences", ""))[kept]
			change(http.MethodPatch, 2, "/silences/"+kept+"?for=48h")
			change(http.MethodDelete, 0, "/silences/"+expired)
			isChanged := func(ends map[string]time.Time) bool {
				return len(ends) == 4 && ends[expired].IsZero() && ends[kept].Sub(firstEnd) > 24*time.Hour
			}
			for _, signal := range []os.Signal{os.Kill, syscall.SIGTERM} {
				for _, member := range c.Members {
					member.Send(t, signal)
					if err := member.AwaitEnd(t); err != nil && signal == syscall.SIGTERM {
						t.Errorf("after SIGTERM: %v", err)
					}
				}
				c.StartAll()
				await("the changes after the signal "+signal.String(), isChanged)
			}
			c.DoctorAndLeave(0)
		})
	}
}
