//go:build !previous

package main

import (
	"net/http"
	"slices"

	"github.com/hearsay-gossip/hearsay/placement"
	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// This file is previous.go after the upgrade steps.

func configOfRelease(config sharded.Config, group *quorum.Group, _ string) sharded.Config {
	config.Cache = *isCache
	if group != nil {
		config.Placement.Quorum = group
	}
	if *hasGateway {
		config.Placement.Filter = placement.Filter{
			Name: "no gateway", Accept: func(c placement.Candidate) bool { return !slices.Contains(c.Metadata.Roles, "gateway") },
		}
	}
	return config
}

func handlerOfRelease(service *sharded.Service, routes *http.ServeMux) http.Handler {
	return service.Routes(routes)
}
