// Package daemon runs a node as the main work of a process. The agent and the programs of package app are its two kinds, and
// texts here call both "the agent".
//
// Daemon.Run reads the configuration, starts the node and the parts, and serves until the node has ended. Each capability is one
// Part, in a file part_*.go. A signal, a request to the admin API and a failure all end the daemon by the same stop.
package daemon
