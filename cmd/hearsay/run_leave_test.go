package main

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
)

func TestLeaveGivesAServiceItsOwnTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		flags, missingRoute string
		own, want           time.Duration
	}{
		"service":         {own: time.Minute, want: time.Minute},
		"hasty service":   {own: time.Second, want: time.Second},
		"explicit":        {own: time.Minute, flags: "-timeout 10s", want: 10 * time.Second},
		"other node":      {want: defaultTimeout},
		"earlier release": {own: time.Minute, missingRoute: "/v1/leave-timeout", want: defaultTimeout},
	} {
		runInBubble(t, name, func(t *testing.T, h host) {
			node, err := h.Start(t.Context(), gossip.Config{NodeID: "a", Cluster: "test", Transport: plain("a")})
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			if test.own > 0 {
				stopping.SetOwnTimeout(node, test.own)
			}
			given := make(chan time.Duration, 1)
			stopping.Delegate(node, func(timeout time.Duration) error {
				given <- timeout
				time.Sleep(timeout * 5 / 2) // the longest stop of any release
				return nil
			})
			listener, err := h.ListenLocal(t.Context(), anyPort)
			if err != nil {
				t.Fatal(err)
			}
			api := admin.Handler(node, admin.Config{LeaveTimeout: 2 * time.Minute})
			ctx, cancel := context.WithCancel(t.Context())
			served := make(chan error)
			defer func() { cancel(); <-served }()
			go func() {
				served <- admin.Serve(ctx, listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == test.missingRoute {
						r.URL.Path = "/v1/unknown"
					}
					api.ServeHTTP(w, r)
				}))
			}()
			h.mustRun(t, append([]string{"leave", "-admin", admin.Address(listener)}, strings.Fields(test.flags)...)...)
			if got := <-given; got != test.want {
				t.Errorf("the node gets %v, want %v", got, test.want)
			}
		})
	}
}
