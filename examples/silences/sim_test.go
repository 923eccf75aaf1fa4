package main

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hearsay-gossip/hearsay/clusterstate"
	"github.com/hearsay-gossip/hearsay/clusterstate/clusterstatetest"
	"github.com/hearsay-gossip/hearsay/sim"
)

var seeds = flag.Int("seeds", 3, "number of seeds of each simulation")

// simulation is a simulated cluster of four members with files.
type simulation struct {
	*sim.Cluster
	t       *testing.T
	servers map[*sim.Node]*server // of the latest process
}

func simulate(t *testing.T, seed uint64) *simulation {
	s := &simulation{t: t, servers: map[*sim.Node]*server{}}
	var err error
	s.Cluster, err = sim.New(sim.Options{Nodes: 4, Seed: seed, Main: func(n *sim.Node) error {
		store, err := clusterstatetest.Open(n, clusterstate.Config{File: "silences.db"})
		if err == nil {
			s.servers[n] = newServer(n, store)
			n.Handle(s.servers[n])
		}
		return err
	}})
	s.check(err)
	t.Cleanup(s.Close)
	s.settle()
	return s
}

func (s *simulation) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// settle waits until all members have the same.
func (s *simulation) settle() {
	s.t.Helper()
	s.check(s.Until(func() bool { return s.Agreed() && clusterstatetest.Equal(s.Cluster)() }, 10*time.Minute))
}

// request sends a request to a member from its own host, and returns the status and the body. After a crash, it returns "".
func (s *simulation) request(n *sim.Node, method, path string) (answer string) {
	s.t.Helper()
	generation := n.Generation()
	n.Go(func() {
		request, _ := http.NewRequest(method, "http://"+n.ID()+path, nil)
		response, err := n.Client().Do(request)
		if answer = fmt.Sprint(err); err == nil {
			body, _ := io.ReadAll(response.Body)
			answer = fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(body)))
		}
	})
	s.check(s.Until(func() bool { return answer != "" || !n.Running() || n.Generation() != generation }, 10*time.Minute))
	return answer
}

// expect returns the body of an answer that must have a status.
func (s *simulation) expect(status int, n *sim.Node, method, path string) string {
	s.t.Helper()
	answer := s.request(n, method, path)
	body, ok := strings.CutPrefix(answer, fmt.Sprint(status, " "))
	if !ok {
		s.t.Fatalf("%s %.80s at %v: %s, want the status %d", method, path, n, answer, status)
	}
	return body
}

// agreedEnds returns the silences, which must be the same at all members.
func (s *simulation) agreedEnds() (ends map[string]time.Time) {
	s.t.Helper()
	s.settle()
	for i, n := range s.Nodes() {
		own := endsOf(s.request(n, http.MethodGet, "/silences"))
		if own == nil || i > 0 && !maps.Equal(own, ends) {
			s.t.Fatalf("%v has %v, and others have %v", n, own, ends)
		}
		ends = own
	}
	return ends
}

func TestSimulatedConcurrentChanges(t *testing.T) {
	sim.Seeds(t, *seeds, func(t *testing.T, seed uint64) {
		s := simulate(t, seed)
		n := s.Nodes()
		create := func(d string) string { return s.expect(200, n[0], http.MethodPost, "/silences?match=a=b&for="+d) }
		extended, expired, short, _ := create("1h"), create("1h"), create("2m"), create("1m")
		s.settle()
		s.Split(n[:1], n[1:])
		s.check(s.Run(time.Minute))
		s.expect(202, n[0], http.MethodPatch, "/silences/"+extended+"?for=9h")
		s.expect(202, n[0], http.MethodDelete, "/silences/"+expired)
		s.expect(202, n[0], http.MethodDelete, "/silences/"+expired)
		s.expect(200, n[1], http.MethodPatch, "/silences/"+extended+"?for=5h")
		s.expect(200, n[2], http.MethodPatch, "/silences/"+expired+"?for=719h")
		s.expect(200, n[3], http.MethodPatch, "/silences/"+short+"?for=1h")
		s.check(s.Run(time.Minute))
		s.expect(404, n[0], http.MethodPatch, "/silences/"+short+"?for=1h")
		s.Heal()
		s.settle()
		s.expect(404, n[3], http.MethodPatch, "/silences/"+expired+"?for=1h")
		s.expect(200, n[3], http.MethodPatch, "/silences/"+extended+"?for=1m")
		if ends := s.agreedEnds(); len(ends) != 2 || ends[short].IsZero() || ends[extended].Sub(n[0].Now()).Round(time.Hour) != 9*time.Hour {
			t.Errorf("at %v, the silences are %v, want only %s, and %s for 9 hours", n[0].Now(), ends, short, extended)
		}
		for hour := range 721 { // the revocation outlasts the extension
			for _, member := range n {
				member.ShiftClock(time.Hour)
			}
			s.check(s.Run(2 * time.Second)) // the members compare their clocks
			if ends := endsOf(s.request(n[3], http.MethodGet, "/silences")); ends == nil || !ends[expired].IsZero() {
				t.Fatalf("after %d hours, the silences are %v", hour, ends)
			}
		}
		if _, ok := s.servers[n[3]].board.Revocations.Get(expired); ok {
			t.Error("the revocation has not ended")
		}
	})
}

func TestSimulatedBadRequestsChangeNothing(t *testing.T) {
	sim.Seeds(t, 1, func(t *testing.T, seed uint64) {
		s := simulate(t, seed)
		n := s.Nodes()[0]
		for _, query := range []string{
			"", "for=1h", "match=a&for=1h", "match==b&for=1h", "match=a=b", "match=a=b&for=-1h", "match=a=b&for=721h", "match=a=%ff&for=1h",
			strings.Repeat("match=a=b&", 65) + "for=1h", "match=a=b&for=1h&comment=" + strings.Repeat("x", 1<<16),
		} {
			s.expect(400, n, http.MethodPost, "/silences?"+query)
		}
		s.expect(404, n, http.MethodPatch, "/silences/none?for=1h")
		s.expect(404, n, http.MethodDelete, "/silences/none")
		if ends := s.agreedEnds(); len(ends) != 0 {
			t.Errorf("the silences are %v", ends)
		}
	})
}

// After splits and crashes, and in the end one of all members, each change with the status 200 holds.
func TestSimulatedFaultsLoseNoConfirmedChange(t *testing.T) {
	sim.Seeds(t, *seeds, func(t *testing.T, seed uint64) {
		s := simulate(t, seed)
		const duration = 5 * time.Minute
		s.Disturb(duration, (*sim.Node).SplitOff, (*sim.Node).CrashFor, (*sim.Node).CutOff)
		var ids []string
		atLeast, mayBeExpired, isExpired := map[string]time.Time{}, map[string]bool{}, map[string]bool{}
		for end := s.Now() + duration; s.Now() < end; s.check(s.Run(time.Second)) {
			n, hours := s.Nodes()[s.Rand().IntN(4)], 1+s.Rand().IntN(100)
			ends := n.Now().Add(time.Duration(hours)*time.Hour - time.Second)
			if len(ids) == 0 || s.Rand().IntN(4) == 0 {
				if id, ok := strings.CutPrefix(s.request(n, http.MethodPost, fmt.Sprintf("/silences?match=a=b&for=%dh", hours)), "200 "); ok {
					if slices.Contains(ids, id) {
						t.Fatalf("two silences have the ID %s", id)
					}
					ids, atLeast[id] = append(ids, id), ends
				}
			} else if id := ids[len(ids)-1-s.Rand().IntN(min(len(ids), 5))]; s.Rand().IntN(6) == 0 {
				mayBeExpired[id] = true
				isExpired[id] = strings.HasPrefix(s.request(n, http.MethodDelete, "/silences/"+id), "200 ") || isExpired[id]
			} else if strings.HasPrefix(s.request(n, http.MethodPatch, fmt.Sprintf("/silences/%s?for=%dh", id, hours)), "200 ") && ends.After(atLeast[id]) {
				atLeast[id] = ends
			}
		}
		for _, n := range s.Nodes() {
			n.CrashFor(time.Second)
		}
		s.check(s.Run(2 * time.Second))
		ends := s.agreedEnds()
		for _, id := range ids {
			if end, isActive := ends[id]; isActive && isExpired[id] || (isActive || !mayBeExpired[id]) && end.Before(atLeast[id]) {
				t.Errorf("silence %s ends at %v; confirmed: the end %v, expired %v", id, end, atLeast[id], isExpired[id])
			}
		}
		if len(ids) == 0 {
			t.Error("no silence was confirmed")
		}
	})
}

func TestSimulatedListFollowsTheFreshnessOfTheView(t *testing.T) {
	sim.Seeds(t, *seeds, func(t *testing.T, seed uint64) {
		s := simulate(t, seed)
		n := s.Node("n1")
		id := s.expect(http.StatusOK, n, http.MethodPost, "/silences?match=a=b&for=9h")
		expectList := func(freshness string) {
			t.Helper()
			s.check(s.Run(time.Minute))
			w := httptest.NewRecorder()
			s.servers[n].list(w, nil)
			if w.Header().Get("Hearsay-Freshness") != freshness || !strings.Contains(w.Body.String(), id) {
				t.Errorf("the list is %v %s, want a %s one with %s", w.Header(), w.Body, freshness, id)
			}
		}
		s.Split([]*sim.Node{n})
		expectList("stale")
		n.Restart()
		s.check(s.Run(time.Minute))
		s.expect(http.StatusServiceUnavailable, n, http.MethodGet, "/silences")
		s.Heal()
		s.settle()
		expectList("current")
	})
}
