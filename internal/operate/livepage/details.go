package livepage

import (
	"context"
	"encoding/json"
	"net/http"
	"net/netip"

	"github.com/hearsay-gossip/hearsay"
)

// details are what a member publishes. They can be large, so they are in no frame: the page asks for those of one member.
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

func sendDetails(w http.ResponseWriter, r *http.Request, source Source) {
	d, err := readDetails(r.Context(), source, r.URL.Query().Get("id"))
	var text []byte
	if err == nil {
		text, err = json.Marshal(d)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(showControls(text)) // only the viewer can fail
}

// readDetails returns empty details for a member that the source does not know.
func readDetails(ctx context.Context, source Source, id string) (details, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	sample, err := source(ctx)
	if err != nil || sample.Metadata == nil {
		return details{}, err
	}
	m, isKnown := sample.Views[0].Get(id)
	if !isKnown {
		return details{}, nil
	}
	d := details{Services: make(map[string]service)}
	for name, health := range m.ServiceHealth {
		d.Services[name] = service{Health: health}
	}
	for _, s := range m.Services {
		d.Services[s.Name] = service{s.Address, m.ServiceHealth[s.Name]}
	}
	metadata, err := sample.Metadata(ctx, id)
	if metadata != nil {
		d.Version, d.Roles, d.Labels = metadata.Version, metadata.Roles, metadata.Labels
	}
	return d, err
}
