package transport

import (
	"errors"
	"net/netip"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// Filter permits or excludes addresses. A transport drops each datagram from an
// excluded source before it reads the content, and Send rejects excluded
// targets. The zero Filter permits every address.
//
// Do not change the slices after you have opened a transport with the filter:
// the transport reads them concurrently. Each prefix costs about 5 ns per
// datagram. Use a firewall for more than some dozens.
type Filter struct {
	// Allow lists the permitted prefixes. If it is empty, all addresses are
	// permitted.
	Allow []netip.Prefix
	// Deny lists excluded prefixes. They are excluded even if Allow contains
	// them.
	Deny []netip.Prefix
}

// Permits reports whether the filter permits addr. It treats an IPv4-mapped
// IPv6 address as IPv4 and ignores zones. Only the zero Filter permits an
// invalid address.
func (f Filter) Permits(addr netip.Addr) bool {
	if len(f.Allow) == 0 && len(f.Deny) == 0 {
		return true
	}
	addr = addr.Unmap().WithZone("")
	if !addr.IsValid() || anyContains(f.Deny, addr) {
		return false
	}
	return len(f.Allow) == 0 || anyContains(f.Allow, addr)
}

func anyContains(prefixes []netip.Prefix, addr netip.Addr) bool {
	for _, prefix := range prefixes {
		if prefix.Contains(addr) {
			return true
		}
	}
	return false
}

// Validate returns all problems of f, joined, or nil. Each problem names the
// field and the index of the prefix.
func (f Filter) Validate() error {
	return errors.Join(validatePrefixes("Allow", f.Allow), validatePrefixes("Deny", f.Deny))
}

func validatePrefixes(field string, prefixes []netip.Prefix) error {
	var problems []error
	for i, prefix := range prefixes {
		switch {
		case !prefix.IsValid():
			problems = append(problems, setting.Errorf("{"+field+"}[%d] is not a prefix: write it like 10.0.0.0/8 or fd00::/8", i))
		case prefix.Addr().Is4In6():
			problems = append(problems, setting.Errorf("{"+field+"}[%d] = %v matches no address: write IPv4 prefixes without ::ffff:", i, prefix))
		case prefix != prefix.Masked():
			problems = append(problems, setting.Errorf("{"+field+"}[%d] = %v has address bits after its length: write %v", i, prefix, prefix.Masked()))
		}
	}
	return errors.Join(problems...)
}
