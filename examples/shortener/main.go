// Command shortener is a URL shortener that runs alone or as a cluster.
package main

import (
	"context"
	"errors"
	"net/http"
	"time"

	pb "example.test/shortener/gen"
	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/app"
)

//go:generate go tool hearsay-gen -schema schema -out gen

func main() { app.Main(start) }

func start(a *app.App) (_ http.Handler, err error) {
	s := &service{node: a, control: pb.NewControlState(a.State)}
	if s.links, err = app.Map(a, pb.LinkMap, create, click, removeUnused); err != nil {
		return nil, err
	}
	if s.instances, err = hearsay.Attach(a, pb.NewInstanceReplica()); err != nil {
		return nil, err
	}
	if s.clicks, err = pb.ClickedTopic.Publisher(a); err != nil {
		return nil, err
	}
	clicks, err := pb.ClickedTopic.Subscribe(context.Background(), a)
	if err != nil {
		return nil, err
	}
	a.Go(func() { s.follow(clicks) })
	return s.routes(), errors.Join(
		s.instances.SetVersion("1"),
		pb.PeerGetStats.Handle(a, s.ownStats),
		a.Job("sweep", 24*time.Hour, s.sweep),
	)
}
