package main

import (
	"context"
	"strings"
	"testing"
	"time"

	gossip "github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/operate/stopping"
)

func TestLeaveGivesAServiceItsOwnTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		flags     string
		own, want time.Duration
	}{
		"service":       {own: time.Minute, want: time.Minute},
		"hasty service": {own: time.Second, want: time.Second},
		"explicit":      {own: time.Minute, flags: "-timeout 10s", want: 10 * time.Second},
		"other node":    {want: defaultTimeout},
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
				time.Sleep(2 * timeout) // the longest stop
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
			go func() { served <- admin.Serve(ctx, listener, api) }()
			h.mustRun(t, append([]string{"leave", "-admin", admin.Address(listener)}, strings.Fields(test.flags)...)...)
			if got := <-given; got != test.want {
				t.Errorf("the node gets %v, want %v", got, test.want)
			}
		})
	}
}
