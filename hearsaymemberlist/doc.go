// Package hearsaymemberlist migrates a running hashicorp/memberlist cluster to hearsay one node at a time:
//
//	list, err := hearsaymemberlist.Create(conf) // was memberlist.Create(conf)
//
// hearsay then takes over membership and Meta. An unmodified memberlist, called the original here, still carries the
// application's messages on the same port, and Config, Node, Keyring and the delegates remain its types.
// docs/migrate/memberlist.md explains how to perform, verify and roll back each step.
package hearsaymemberlist
