// Package agent runs a node in a process of its own, for services that do not embed the library.
//
// Run reads the configuration, starts the node and the parts, and serves until the node has ended. Each capability is one
// part, in a file part_*.go that connects its settings to a package below this one. A signal, a request to the admin API and
// a failure all end the agent by the same stop.
package agent
