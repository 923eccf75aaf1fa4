package baseline

import (
	"fmt"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/records"
	"github.com/hearsay-gossip/hearsay/internal/suspicion"
)

// Own is the name of hearsay's detector, and Partners that of the same one on nodes that keep to their
// partners, as over QUIC.
const (
	Own      = "hearsay"
	Partners = "partners"
)

// Names are the names that Detector accepts.
var Names = []string{Own, "lifeguard", "swim", Partners}

// suspicionMultiplier is memberlist's default.
const suspicionMultiplier = 4

// Detector returns the value of membership.Config.Detector for a name, a probe
// interval and a pause tolerance. It is nil for hearsay's own detector and for the
// empty name.
func Detector(name string, period, tolerance time.Duration) (func(*records.Table) suspicion.Detector, error) {
	switch name {
	case "", Own, Partners:
		return nil, nil
	case "lifeguard":
		return func(t *records.Table) suspicion.Detector { return NewLifeguard(t, period, suspicionMultiplier) }, nil
	case "swim":
		return func(t *records.Table) suspicion.Detector { return NewSWIM(t, tolerance) }, nil
	}
	return nil, fmt.Errorf("unknown detector %q, use one of %q", name, Names)
}
