package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
)

// serveAdmin lets the hearsay command operate a member. stop waits for running requests, such as that of "hearsay leave".
//
// An empty address means a socket that no other member or agent on this host has. The member also runs without that one.
func serveAdmin(node *hearsay.Node, address string) (stop func(), err error) {
	isDefault := address == ""
	if isDefault {
		at := node.LocalAddr()
		address = "unix://" + filepath.Join(os.TempDir(), fmt.Sprintf("scheduler-%v-%d.sock", at.Addr(), at.Port()))
	}
	listener, err := admin.Listen(context.Background(), address)
	if err != nil && isDefault {
		node.Logger().Warn("hearsay commands cannot reach this member: give it another address with -admin", "error", err)
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("-admin: %w", err)
	}
	node.Logger().Info("member started", "admin", admin.Address(listener))
	handler := admin.Handler(node, admin.Config{LeaveTimeout: 2 * stopTimeout}) // the drain gets half of it
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := admin.Serve(ctx, listener, handler); err != nil {
			node.Logger().Error("the admin API has failed", "error", err)
		}
	})
	return func() {
		cancel()
		serving.Wait()
	}, nil
}
