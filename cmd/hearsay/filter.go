package main

import (
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/agent/members"
)

// filterHelp describes the flag for each of members.Keys.
var filterHelp = map[string]string{
	"role":      "only members with this `role` (repeatable: with all of them)",
	"label":     "only members with this label, `name=value`, or name for any value (repeatable: with all of them)",
	"service":   "only members with a service of this `name` (repeatable: with all of them)",
	"zone":      "only members in this `zone` (repeatable: in one of them)",
	"status":    "only members with this `status`, such as dead or suspect,dead",
	"health":    "only members with this `health`, such as unhealthy or healthy,unreported",
	"available": "only members that may be given work: up or suspect, and not unhealthy",
}

// filterFlags adds a flag for each of the keys, which are from members.Keys.
func filterFlags(flags *pflag.FlagSet, f *members.Filter, keys ...string) {
	for _, key := range keys {
		if key == "available" {
			flags.BoolVar(&f.Available, key, false, filterHelp[key])
		} else {
			flags.Func(key, filterHelp[key], func(value string) error { return f.Add(key, value) })
		}
	}
}
