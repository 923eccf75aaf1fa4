package bind

import (
	"net/netip"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
)

// Validate returns the problem of the field Listen, or nil.
func Validate(listen netip.AddrPort) error {
	switch {
	case !listen.IsValid():
		return setting.Errorf("{Listen} is missing: give an address and a port, such as 0.0.0.0:7946 or [::]:7946")
	case listen.Addr().IsMulticast():
		return setting.Errorf("{Listen} = %v is a multicast address: give an address of this host, or 0.0.0.0 or ::", listen)
	}
	return nil
}

// Explain adds the field Listen and a remedy to an error of binding its address. It returns nil for nil.
func Explain(address netip.AddrPort, err error) error {
	switch {
	case oserror.Is(err, syscall.EADDRINUSE):
		return setting.Errorf("{Listen} = %v: %w: stop the process that uses the port, or give another port (0 lets the system choose)", address, err)
	case oserror.Is(err, syscall.EACCES):
		return setting.Errorf("{Listen} = %v: %w: give a port that the node's user may bind, such as one above 1023", address, err)
	case oserror.Is(err, syscall.EADDRNOTAVAIL):
		return setting.Errorf("{Listen} = %v: %w: give an address of this host, or 0.0.0.0 or ::", address, err)
	case err != nil:
		return setting.Errorf("{Listen} = %v: %w", address, err)
	}
	return nil
}
