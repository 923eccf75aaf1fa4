// Package mapcalls is the protocol by which the admin API of a node uses a sharded map. The node calls a member that runs the
// map, which may be itself, and that member routes the request to the leaseholder.
//
// Package sharded serves the methods, and package typedmaps calls them. Neither links the other.
package mapcalls

//go:generate go run ../../../cmd/hearsay-gen -schema schema -out gen -tests=false
