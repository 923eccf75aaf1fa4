package sim

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/transport/memory"
)

// These lists have every field of hearsay.Config exactly once.
var (
	// perNodeFields may differ between nodes.
	perNodeFields = []string{"Zone", "Observer", "Takeover", "QuickReturn", "ReapAfter", "Services", "Roles", "Labels", "AppVersion", "Health", "ServiceHealth", "DataDir", "StateFile", "Advertise"}
	// sharedFields must be equal on all nodes, because the rules of the protocol
	// assume one probe interval.
	sharedFields = []string{"ProbeInterval", "GossipInterval", "TopologyInterval", "PauseTolerance", "StateBudget", "StateMemory", "TombstoneRetention"}
	// reservedFields are set by the simulator.
	reservedFields = []string{
		"NodeID", "Cluster", "Transport", "AdditionalTransports", "Seeds", "Resolver", "SeedInterval", "StartAloneAfter", "AdvertiseBy",
		"Logger", "TickInterval", "MinCounter", "Seed",
	}
)

// validateConfig returns all problems of a node's configuration. first is the
// configuration of node 0.
func validateConfig(node int, cfg, first hearsay.Config) error {
	var problems []error
	fields, firstFields := reflect.ValueOf(cfg), reflect.ValueOf(first)
	for _, name := range reservedFields {
		if !fields.FieldByName(name).IsZero() {
			problems = append(problems, fmt.Errorf("Config(%d): %s is set: leave it empty, the simulator sets it", node, name))
		}
	}
	for _, name := range sharedFields {
		if value, want := fields.FieldByName(name).Interface(), firstFields.FieldByName(name).Interface(); value != want {
			problems = append(problems, fmt.Errorf("Config(%d): %s = %v, but Config(0) has %v: give all nodes the same value", node, name, value, want))
		}
	}
	if len(problems) == 0 {
		// Validate requires the reserved fields.
		cfg.NodeID, cfg.Cluster, cfg.Transport, cfg.Seeds = "n", "sim", memory.Config{}, []string{"10.0.0.1:7946"}
		if err := cfg.Validate(); err != nil {
			problems = append(problems, fmt.Errorf("Config(%d): %w", node, errortext.Cause(err)))
		}
	}
	return errors.Join(problems...)
}

// cloneConfig returns a configuration that shares no slice or map with cfg.
func cloneConfig(cfg hearsay.Config) hearsay.Config {
	cfg.Roles, cfg.Services = slices.Clone(cfg.Roles), maps.Clone(cfg.Services)
	cfg.ServiceHealth = maps.Clone(cfg.ServiceHealth)
	labels := make(map[string]string, len(cfg.Labels))
	maps.Copy(labels, cfg.Labels)
	cfg.Labels = labels
	return cfg
}
