package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hearsay-gossip/hearsay/admin"
)

// Server is a listener of a part, and what serves it.
type Server struct {
	// Name is the subject of the error if it fails, and setting is how the user has given its address.
	Name, Setting string
	// Key is the key of the setting with its address.
	Key string
	// Address is host:port, or in the form of -admin.
	Address string
	// Open binds the address.
	Open func(ctx context.Context, h Host) (io.Closer, error)
	// Serve serves until ctx ends. All parts have started.
	Serve func(ctx context.Context, r *Running) error
}

// listen opens the listeners. The caller closes them, also after an error.
func listen(ctx context.Context, h Host, servers []Server) (closeAll func(), _ error) {
	var opened []io.Closer
	closeAll = func() {
		for _, listener := range opened {
			_ = listener.Close()
		}
	}
	for _, s := range servers {
		listener, err := s.Open(ctx, h)
		if isInvalidAddress(err) {
			err = InvalidConfig(err)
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
func (r *Running) serve(ctx context.Context, servers []Server) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	failures := make([]error, len(servers))
	for i, s := range servers {
		running.Go(func() {
			if err := s.Serve(ctx, r); err != nil {
				failures[i] = fmt.Errorf("%s has failed: %w", s.Name, err)
				stop()
			}
		})
	}
	running.Wait()
	return errors.Join(failures...)
}
