// Package replicacalls has the methods with which an operator decides about the replicas of a sharded service: to go on without
// missing ones, to adopt a Store, and to read or discard those that return after their loss was accepted.
//
// Package sharded serves them, and "hearsay replicas" calls them through the admin API of any member.
package replicacalls

//go:generate go run ../../../cmd/hearsay-gen -schema schema -out gen -tests=false
