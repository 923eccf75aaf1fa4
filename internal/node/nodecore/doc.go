// Package nodecore is the part of a node that is equal in a process and in the simulator.
//
// A [Machine] owns the coordinator, the advertised addresses, the replicas, the handlers of calls, the content of
// the state file, the findings, and the reason for the end. It has no goroutine, timer, file or socket: its [Driver]
// supplies them. The driver of package hearsay uses goroutines and files, and that of package internal/sim
// virtual time.
//
// A method that takes a membership.Instant runs in the loop of the node, for example in Driver.Do. So do Publish and
// End. Any goroutine may call the other methods.
package nodecore
