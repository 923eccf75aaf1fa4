package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	pb "example.test/shortener/gen"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/topic"
	"github.com/hearsay-gossip/hearsay/wire"
)

type service struct {
	node      hearsay.AnyNode
	links     *sharded.Map[pb.Link]
	clicks    *topic.Publisher[pb.Clicked]
	control   *pb.ControlState
	instances *pb.InstanceReplica
	redirects atomic.Int64               // on this member
	lastClick atomic.Pointer[pb.Clicked] // on any member
}

// An update changes one key atomically. item.Value is nil if the key does not exist.
var create = sharded.NewUpdate("create", func(item *sharded.Item[pb.Link], link *pb.Link) (*wire.Empty, error) {
	if item.Value != nil {
		return nil, hearsay.WithCode(errors.New("the code is taken"), http.StatusConflict)
	}
	item.Value = link
	return nil, nil
})

var click = sharded.NewUpdate("click", func(item *sharded.Item[pb.Link], _ *wire.Empty) (*pb.Link, error) {
	if item.Value == nil {
		return nil, sharded.ErrNotFound
	}
	item.Value.Clicks++
	return item.Value, nil
})

var removeUnused = sharded.NewUpdate("remove-unused", func(item *sharded.Item[pb.Link], _ *wire.Empty) (*wire.Empty, error) {
	if item.Value != nil && item.Value.Clicks == 0 {
		item.Value = nil
	}
	return nil, nil
})

func (s *service) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("PUT /l/{code}", app.HandlerFunc(s.shorten))
	mux.Handle("GET /l/{code}", app.HandlerFunc(s.redirect))
	mux.HandleFunc("GET /stats", s.stats)
	return mux
}

func (s *service) shorten(_ http.ResponseWriter, r *http.Request) error {
	target, err := url.Parse(r.FormValue("url"))
	if err != nil || target.Host == "" {
		return hearsay.WithCode(errors.New("give a url such as https://go.dev"), http.StatusBadRequest)
	}
	if isBlocked, _ := s.control.BlockedHosts.Get(target.Hostname()); isBlocked {
		return hearsay.WithCode(errors.New("the host is blocked"), http.StatusForbidden)
	}
	link := &pb.Link{URL: target.String(), Created: wire.NewTimestamp(s.node.Now())}
	_, err = create.Call(r.Context(), s.links, r.PathValue("code"), link)
	return err
}

func (s *service) redirect(w http.ResponseWriter, r *http.Request) error {
	link, err := click.Call(r.Context(), s.links, r.PathValue("code"), nil)
	if err != nil {
		return err
	}
	s.redirects.Add(1)
	_ = s.clicks.Publish(&pb.Clicked{Code: r.PathValue("code")}) // no reason to fail the redirect
	http.Redirect(w, r, link.URL, http.StatusFound)
	return nil
}

func (s *service) follow(clicks iter.Seq[topic.Message[pb.Clicked]]) {
	for m := range clicks {
		if !m.Missed { // a notice that messages may be lost has no value
			s.lastClick.Store(m.Value)
		}
	}
}

func (s *service) stats(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	answers, _ := pb.PeerGetStats.CallAll(r.Context(), s.node, nil) // each answer has its own error
	for _, answer := range answers {
		if instance, ok := s.instances.Of(answer.Member); ok && answer.Err == nil {
			fmt.Fprintln(w, answer.Member, "version", instance.Version, "redirects", answer.Response.Redirects)
		}
	}
	if last := s.lastClick.Load(); last != nil {
		fmt.Fprintf(w, "last click %q\n", last.Code)
	}
}

func (s *service) ownStats(context.Context, *wire.Empty) (*pb.Stats, error) {
	return &pb.Stats{Redirects: s.redirects.Load()}, nil
}

// sweep removes the links that nobody has clicked in their first day.
func (s *service) sweep(ctx context.Context, _ uint64) error {
	for item, err := range s.links.All(ctx) {
		if err != nil {
			return err
		}
		link := item.Value
		if link.Clicks > 0 || link.Created == nil || s.node.Now().Sub(link.Created.Time()) < 24*time.Hour {
			continue
		}
		if _, err := removeUnused.Call(ctx, s.links, item.Key, nil); err != nil {
			return err
		}
	}
	return nil
}
