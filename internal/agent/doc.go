// Package agent runs a node in a process of its own, for services that do not embed the library.
//
// Package daemon starts, serves and stops the node. This package adds the capabilities that only the agent has. Each is one part,
// in a file part_*.go that connects its settings to a package below this one.
package agent
