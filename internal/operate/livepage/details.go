package livepage

import (
	"context"
	"net/netip"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/operate/livepage/frame"
)

// roster is the event "roster" of the page. What members publish can be large and seldom changes, so it is in no frame.
type roster struct {
	// Members has the details by ID.
	Members map[string]details `json:"members"`
}

// details are what a member publishes.
type details struct {
	Version  string             `json:"version,omitempty"`
	Roles    []string           `json:"roles,omitempty"`
	Labels   map[string]string  `json:"labels,omitempty"`
	Services map[string]service `json:"services,omitempty"`
}

// service has no address while it is unhealthy.
type service struct {
	Address netip.AddrPort `json:"address,omitzero"`
	Health  hearsay.Health `json:"health,omitempty"`
}

func readRoster(ctx context.Context, sample frame.Sample) (*roster, error) {
	metadata, err := sample.Metadata(ctx)
	r := &roster{Members: map[string]details{}}
	view := sample.Views[0]
	for _, m := range slices.AppendSeq(slices.Collect(view.Members()), view.Gone()) {
		r.Members[m.ID] = detailsOf(m, metadata[m.ID])
	}
	return r, err
}

// detailsOf takes nil for a member without metadata.
func detailsOf(m hearsay.Member, metadata *hearsay.Metadata) details {
	d := details{Services: make(map[string]service)}
	for name, health := range m.ServiceHealth {
		d.Services[name] = service{Health: health}
	}
	for _, s := range m.Services {
		d.Services[s.Name] = service{s.Address, m.ServiceHealth[s.Name]}
	}
	if metadata != nil {
		d.Version, d.Roles, d.Labels = metadata.Version, metadata.Roles, metadata.Labels
	}
	return d
}
