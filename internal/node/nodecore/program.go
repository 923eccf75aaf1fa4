package nodecore

// This file has what package app tells packages that cannot import it. It passes these functions to nodeapi.Register.

// ServingCheck returns why a load balancer should send the member no requests, or nil. Package status serves the answer.
type ServingCheck func() error

// SimulatedStop is what the program of a simulated node does on SIGTERM. It waits, and ends with the node's leave.
type SimulatedStop func()
