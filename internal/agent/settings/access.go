package settings

import "net/netip"

// Access has the settings for DNS and access to the admin API.
type Access struct {
	// DNS is the address of the DNS server. It is not valid if there is none.
	DNS netip.AddrPort
	// DNSDomain is in lower case, without a dot at its end.
	DNSDomain string
	// DNSAllow are the networks that get records over UDP, besides loopback.
	DNSAllow []Network
	// Group may use the socket of the admin API. It is a name or a number, or empty.
	Group string
	// ReadOnly is a second address of the admin API, or empty. ReadOnlyGroup may use its socket.
	ReadOnly, ReadOnlyGroup string
	// MaxStreams is admin.Config.MaxStreams for each of the two addresses.
	MaxStreams int
}
