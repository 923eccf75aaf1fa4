package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hearsay-gossip/hearsay/admin"
)

// server is a listener of a part, and what serves it.
type server struct {
	// name is the subject of the error if it fails, and setting is how the user has given its address.
	name, setting string
	// address is host:port, or in the form of -admin.
	address string
	// open binds the address.
	open func(ctx context.Context, h Host) (io.Closer, error)
	// serve serves until ctx ends. All parts have started.
	serve func(ctx context.Context, r *runningAgent) error
}

// listen opens the listeners. The caller closes them, also after an error.
func listen(ctx context.Context, h Host, servers []server) (closeAll func(), _ error) {
	var opened []io.Closer
	closeAll = func() {
		for _, listener := range opened {
			_ = listener.Close()
		}
	}
	for _, s := range servers {
		listener, err := s.open(ctx, h)
		if isInvalidAddress(err) {
			err = invalidConfig(err)
		}
		if err != nil {
			return closeAll, err
		}
		opened = append(opened, listener)
	}
	return closeAll, nil
}

// isInvalidAddress reports whether a listener has failed for an address that works on no host.
func isInvalidAddress(err error) bool {
	return errors.Is(err, admin.ErrAddress) || errors.Is(err, admin.ErrNotLoopback)
}

// serve runs servers until ctx ends or one of them fails.
func (r *runningAgent) serve(ctx context.Context, servers []server) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	failures := make([]error, len(servers))
	for i, s := range servers {
		running.Go(func() {
			if err := s.serve(ctx, r); err != nil {
				failures[i] = fmt.Errorf("%s has failed: %w", s.name, err)
				stop()
			}
		})
	}
	running.Wait()
	return errors.Join(failures...)
}
