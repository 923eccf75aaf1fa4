package main

import "strconv"

// agent is one process of a cluster.
type agent struct {
	id string
	// gossip is its address for the other agents, and control that for commands.
	gossip, control string
	// mark is the file that its handler creates.
	mark string
}

// product has the command lines of hearsay or serf.
type product struct {
	name string
	// module is the folder in which the package of the command is built, relative to that of this module.
	module, command string
	// start starts an agent whose handler runs if the label of a member changes.
	start func(a agent, seed, handler string) []string
	// members prints a line with the ID of each live member.
	members func(a agent) []string
	label   func(a agent, value int) []string
}

var hearsay = product{
	name:    "hearsay",
	module:  "../../..",
	command: "./cmd/hearsay",
	start: func(a agent, seed, handler string) []string {
		return []string{"agent", "-id", a.id, "-listen", a.gossip, "-admin", "tcp://" + a.control, "-join", seed, "-set", "labels=n=0", "-on-event", "labels: " + handler}
	},
	members: func(a agent) []string { return []string{"members", "-admin", "tcp://" + a.control} },
	label: func(a agent, value int) []string {
		return []string{"state", "set", "-admin", "tcp://" + a.control, "labels.n=" + strconv.Itoa(value)}
	},
}

var serf = product{
	name:    "serf",
	module:  ".",
	command: "github.com/hashicorp/serf/cmd/serf",
	start: func(a agent, seed, handler string) []string {
		return []string{"agent", "-node", a.id, "-bind", a.gossip, "-rpc-addr", a.control, "-join", seed, "-tag", "n=0", "-event-handler", "member-update=" + handler}
	},
	members: func(a agent) []string { return []string{"members", "-rpc-addr", a.control, "-status", "alive"} },
	label: func(a agent, value int) []string {
		return []string{"tags", "-rpc-addr", a.control, "-set", "n=" + strconv.Itoa(value)}
	},
}
