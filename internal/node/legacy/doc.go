// Package legacy adapts the deprecated interfaces placement.Node and sharded.Node to hearsay.AnyNode. It is the only
// code that asks a node for its type.
package legacy
