package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hearsay-gossip/hearsay"
)

// duration is a time.Duration that is encoded as text: "1m30s".
type duration time.Duration

// MarshalText returns the text of time.Duration.String.
func (d duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText parses the text with time.ParseDuration.
func (d *duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	if err != nil {
		return fmt.Errorf("%q is not a duration: write it like 10m", text)
	}
	*d = duration(parsed)
	return nil
}

// quarantineRequest is the body of /v1/quarantine.
type quarantineRequest struct {
	hearsay.QuarantineTarget
	For duration `json:"for"`
}

func (h *handler) quarantine(ctx context.Context, body *quarantineRequest) (any, error) {
	return h.runOnLoop(ctx, func() error { return h.node.Quarantine(body.QuarantineTarget, time.Duration(body.For)) })
}

func (h *handler) release(ctx context.Context, body *hearsay.QuarantineTarget) (any, error) {
	return h.runOnLoop(ctx, func() error { return h.node.Release(*body) })
}

// MetadataChange changes the metadata of a node. Fields that are nil stay
// unchanged.
type MetadataChange struct {
	// Roles replaces all roles. An empty slice that is not nil removes all
	// roles.
	Roles []string `json:"roles,omitzero"`
	// Labels sets labels. A label with the value nil is removed.
	Labels map[string]*string `json:"labels,omitzero"`
	// Version is the version of the application.
	Version *string `json:"version,omitempty"`
}

// setMetadata applies all of a change, or none.
func (h *handler) setMetadata(ctx context.Context, body *MetadataChange) (any, error) {
	if h.Agent != nil {
		return h.runOnLoop(ctx, func() error { return h.Agent.SetMetadata(*body) })
	}
	return h.runOnLoop(ctx, func() error {
		return h.node.Metadata().Update(func(m *hearsay.Metadata) {
			if body.Roles != nil {
				m.Roles = body.Roles
			}
			if body.Version != nil {
				m.Version = *body.Version
			}
			for name, value := range body.Labels {
				if value == nil {
					delete(m.Labels, name)
					continue
				}
				if m.Labels == nil {
					m.Labels = make(map[string]string)
				}
				m.Labels[name] = *value
			}
		})
	})
}

// servicesRequest is the body of /v1/services. nil removes a service.
type servicesRequest struct {
	Services map[string]*serviceAddress `json:"services"`
}

// serviceAddress is a port, or an IP address with a port.
type serviceAddress string

// UnmarshalJSON also accepts a port as a number, as a configuration file does.
func (a *serviceAddress) UnmarshalJSON(data []byte) error {
	var port uint16
	if json.Unmarshal(data, &port) == nil {
		*a = serviceAddress(strconv.Itoa(int(port)))
		return nil
	}
	if json.Unmarshal(data, (*string)(a)) != nil {
		return errors.New(`in "services": give a port from 1 to 65535, an address such as "10.0.0.7:8080", or null`)
	}
	return nil
}

func (h *handler) updateServices(ctx context.Context, body *servicesRequest) (any, error) {
	if len(body.Services) == 0 {
		return nil, newError(CodeBadRequest, `services is missing: write it like {"services": {"http": "8080", "old": null}}`)
	}
	forAgent, forNode := make(map[string]*string), make(map[string]string)
	for name, address := range body.Services {
		switch {
		case address == nil:
			forAgent[name], forNode[name] = nil, ""
		case *address == "": // as a variable that is not set leaves it
			return nil, newError(CodeBadRequest, "the address of %q is empty: give a port, or null to remove the service", name)
		default:
			forAgent[name], forNode[name] = (*string)(address), string(*address)
		}
	}
	if h.Agent != nil {
		return h.runOnLoop(ctx, func() error { return h.Agent.UpdateServices(forAgent) })
	}
	return h.runOnLoop(ctx, func() error { return h.node.UpdateServices(forNode) })
}

// UpdateServices sets services of the node, and removes those with an empty address; see Node.UpdateServices.
func (c *Client) UpdateServices(ctx context.Context, changes map[string]string) error {
	body := servicesRequest{make(map[string]*serviceAddress)}
	for name, address := range changes {
		body.Services[name] = nil
		if address != "" {
			body.Services[name] = new(serviceAddress(address))
		}
	}
	return c.post(ctx, "/v1/services", body, nil)
}
