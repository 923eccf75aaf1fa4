package multi

import (
	"errors"
	"fmt"

	"github.com/hearsay-gossip/hearsay/transport"
)

// Config is the configuration of a combined transport. It implements
// transport.Opener.
type Config struct {
	// Transports are the configurations of the transports: at least one, the
	// preferred one first. Each must have a different network, so two UDP
	// transports cannot be combined.
	Transports []transport.Opener
}

var _ transport.Opener = Config{}

// Open opens all transports. If one fails, it closes the others and returns the
// error. A single transport is returned without a wrapper.
func (c Config) Open(local transport.LocalNode) (transport.Transport, error) {
	if len(c.Transports) == 0 {
		return nil, errors.New("multi: Transports is empty: give at least one")
	}
	if len(c.Transports) == 1 && c.Transports[0] != nil {
		return c.Transports[0].Open(local)
	}
	all := &Transport{ready: make(chan struct{}, 1), ended: make(chan struct{})}
	onReady := local.OnReady
	local.OnReady = func() {
		all.updateReady()
		if onReady != nil {
			onReady()
		}
	}
	for i, opener := range c.Transports {
		if err := c.open(all, i, opener, local); err != nil {
			for j := range all.parts {
				err = errors.Join(err, all.parts[j].Close())
			}
			return nil, err
		}
	}
	return all, nil
}

// open opens the transport with index i and adds it to all.
func (c Config) open(all *Transport, i int, opener transport.Opener, local transport.LocalNode) error {
	if opener == nil {
		return fmt.Errorf("multi: Transports[%d] is nil: give the configuration of a transport", i)
	}
	one, err := opener.Open(local)
	if err != nil {
		return err // it names its transport
	}
	if network, ok := all.add(one); !ok { // another part has this network
		err := fmt.Errorf("multi: Transports[%d] has the network %q, like an earlier one: give one transport per network", i, network)
		return errors.Join(err, one.Close())
	}
	return nil
}
