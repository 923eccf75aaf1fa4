// Package fieldstore is the boundary between package clusterstate, which implements a [Store], and package typedstate, which
// serves it to operators as JSON. So a program with cluster state does not link the protobuf module.
package fieldstore
