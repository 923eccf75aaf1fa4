// Package hearsaymemberlist migrates a running hashicorp/memberlist cluster to hearsay one node at a time:
//
//	list, err := hearsaymemberlist.Create(conf) // was memberlist.Create(conf)
//
// hearsay then takes over membership and Meta. An unmodified memberlist, called the original here, still carries the
// application's messages on the same port, and Config, Node, Keyring and the delegates remain its types.
// docs/migrate/memberlist.md explains how to perform, verify and roll back each step.
//
// To review the source, begin with standing.go, which says when the program is told of a join or a leave, and with
// admission.go, which says who gets in. docs/internals/bridge.md lists the other files.
package hearsaymemberlist
