// Package typedstate lets an operator read and write cluster state by the names of messages and fields, as JSON. It asks
// the members for their schemas when a request needs them, and chooses among the versions of a field.
//
// Package clusterstate provides the [fieldstore.Store], and applies the rules of the fields. Package admin serves a [Service], and
// provides the [Client] for the command line and the web UI. Go programs have generated handles instead.
package typedstate
