package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/app/apptest"
	"github.com/hearsay-gossip/hearsay/sim"
)

func TestLinksSurviveFaults(t *testing.T) {
	sim.Seeds(t, 2, func(t *testing.T, seed uint64) {
		c := apptest.Simulate(t, sim.Options{Nodes: 3, Seed: seed}, start)
		want := func(member, method, path string, status int) {
			t.Helper()
			response := c.Do(member, httptest.NewRequest(method, path, nil))
			if response.Code != status {
				t.Fatalf("%s %s: %d %s", method, path, response.Code, response.Body)
			}
		}
		pass := func(d time.Duration) {
			if err := c.Run(d); err != nil {
				t.Fatal(err)
			}
		}
		want("n0", "PUT", "/l/used?url=https://go.dev", http.StatusOK)
		want("n1", "PUT", "/l/unused?url=https://go.dev", http.StatusOK)
		want("n2", "PUT", "/l/used?url=https://example.com", http.StatusConflict)

		c.Split(c.Nodes()[2:]) // cuts n2 off
		pass(30 * time.Second)
		want("n1", "GET", "/l/used", http.StatusFound)
		want("n2", "GET", "/l/used", http.StatusServiceUnavailable)
		c.Heal()

		for _, n := range c.Nodes() { // a power cut, after which the job is due
			n.CrashFor(48 * time.Hour)
		}
		pass(48*time.Hour + time.Minute)
		want("n2", "GET", "/l/used", http.StatusFound)
		want("n2", "GET", "/l/unused", http.StatusNotFound)
	})
}
