//go:build previous

package main

import (
	"net"
	"net/http"
	"net/http/httptest"

	"github.com/hearsay-gossip/hearsay/placement/sharded"
	"github.com/hearsay-gossip/hearsay/quorum"
)

// This file has the lines that the upgrade steps change. today.go has their result.

func configOfRelease(config sharded.Config, group *quorum.Group, httpsAddress string) sharded.Config {
	config.Service = "http"
	if httpsAddress != "" {
		listener, err := net.Listen("tcp", httpsAddress)
		must(err)
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.DefaultServeMux}}
		server.StartTLS() // with a certificate that is the same in all processes
		config.Service, config.Scheme, config.Client = "https", "https", server.Client()
	}
	config.WaitForData = !*isCache
	if *stage == "both" || *stage == "quorum" {
		config.Placement.Quorum = group
		config.Placement.KeepGossipLease = *stage == "both"
	}
	return config
}

func handlerOfRelease(service *sharded.Service, routes *http.ServeMux) http.Handler {
	routes.Handle(sharded.Path, service)
	http.Handle("/", routes) // for HTTPS
	return routes
}
