//go:build previous

package main

import (
	"net/http"

	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// This file has the lines that the upgrade steps change. today.go has their result.

func configOfRelease(config sharded.Config, group *quorum.Group) sharded.Config {
	config.Service = "http"
	config.WaitForData = !*isCache
	if *stage == "both" || *stage == "quorum" {
		config.Placement.Quorum = group
		config.Placement.KeepGossipLease = *stage == "both"
	}
	return config
}

func handlerOfRelease(service *sharded.Service, routes *http.ServeMux) http.Handler {
	routes.Handle(sharded.Path, service)
	return routes
}
