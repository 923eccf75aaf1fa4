package main

import (
	"fmt"
	"net/http"
	"time"

	"github.com/hearsay-gossip/hearsay"
	cachev1 "github.com/hearsay-gossip/hearsay/examples/cache/gen/cache/v1"
	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
)

const statsInterval = 5 * time.Second

// These must be equal on all members.
var (
	shardsConfig = placement.Config{Shards: 1024}
	// requestTimeout limits the time for which a request waits for its key. It is longer than the detection of a crash.
	requestTimeout = 10 * time.Second
)

// server is the HTTP API of a member. Any member accepts requests for any key.
type server struct {
	http.ServeMux
	node    hearsay.AnyNode
	service *sharded.Service
	stats   *cachev1.StatsReplica
}

// start starts a member on a real or simulated node. client sends the requests to other members. On a real node it
// may be nil.
func start(node hearsay.AnyNode, client *http.Client, shards placement.Config, lease leaseConfig) (*server, error) {
	if _, err := lease.start(node, &shards); err != nil {
		return nil, err
	}
	stats, err := hearsay.Attach(node, cachev1.NewStatsReplica())
	if err != nil {
		return nil, err
	}
	data := &cache{values: map[string][]byte{}}
	service, err := sharded.Start(node, sharded.Config{
		Placement: shards, Timeout: requestTimeout, Service: "http", Client: client, MaxBody: maxValueBytes,
	}, data)
	if err != nil {
		return nil, err
	}
	s := &server{node: node, service: service, stats: stats}
	s.Handle("/keys/{key}", service.Handler(keyOf, data))
	s.HandleFunc("GET /members", s.handleMembers)
	s.HandleFunc("GET /ready", s.handleReady)
	node.Every(statsInterval, func() { _ = stats.SetEntries(uint32(data.count())) }) // fails only after the end of the node
	return s, nil
}

// handleMembers lists the live members with their number of entries. Without contact, it lists the last good ones.
func (s *server) handleMembers(w http.ResponseWriter, _ *http.Request) {
	view := s.node.View()
	if !checkFreshness(w, view) {
		return
	}
	for m := range view.LastGood().Members() {
		s.stats.View(m.ID, func(stats *cachev1.Stats) { fmt.Fprintln(w, m.ID, m.Status, stats.Entries, "entries") })
	}
}

// handleReady is for load balancers and deployments. A member that stops is not ready, but still answers.
func (s *server) handleReady(w http.ResponseWriter, _ *http.Request) {
	view := s.node.View()
	if !checkFreshness(w, view) {
		return
	}
	if !s.isReady() {
		http.Error(w, "the member is starting or stopping", http.StatusServiceUnavailable)
	}
}

// isReady reports whether the member can take requests, and the next one may stop.
func (s *server) isReady() bool {
	self, _ := s.node.View().Get(s.node.ID())
	hasOwners := len(s.service.Shards().Table().OwnersOf(0)) > 0
	return self.Available() && hasOwners && hearsay.Ready(s.node) == nil
}

// checkFreshness tells the client how fresh a view is. If it is pending, it answers with an error, and reports false.
func checkFreshness(w http.ResponseWriter, view *hearsay.View) bool {
	w.Header().Set("Hearsay-Freshness", view.Freshness.String())
	if view.Freshness == hearsay.FreshnessPending {
		http.Error(w, "the member has not found its cluster yet: its log says why", http.StatusServiceUnavailable)
		return false
	}
	return true
}
