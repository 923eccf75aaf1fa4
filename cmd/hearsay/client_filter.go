package main

import (
	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/operate/members"
)

// filterHelp describes the flag for each of members.Keys.
var filterHelp = map[string]string{
	"role":      "select members with this `role` (repeatable; all must match)",
	"label":     "select members with this label, as `name=value`, or just name for any value (repeatable; all must match)",
	"service":   "select members that offer the service with this `name` (repeatable; all must match)",
	"zone":      "select members in this `zone` (repeatable; any may match)",
	"status":    "select members with this `status`, such as dead or suspect,dead",
	"health":    "select members with this `health`, such as unhealthy or healthy,unreported; with -service, the worse of the member's and the service's",
	"available": "select members that can take work: up or suspect, not unhealthy, and without a closed port",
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
