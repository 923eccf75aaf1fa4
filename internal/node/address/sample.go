package address

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Sample returns the first addresses of a list as text, in an order that does not depend on the
// answers of a name server.
func Sample(addresses []netip.AddrPort) string {
	const most = 3
	var texts []string
	for _, address := range slices.SortedFunc(slices.Values(addresses), netip.AddrPort.Compare) {
		texts = append(texts, address.String())
	}
	if len(texts) > most {
		texts = append(texts[:most], fmt.Sprintf("%d more", len(texts)-most))
	}
	return strings.Join(texts, ", ")
}
