// Package partition decides what a node does when it is cut off from its cluster, and when it returns. It is a pure state
// machine: package membership reports what the node observes, asks what the node may do, and sends the probes.
// The rules and their argument are at the top of machine.go.
package partition
