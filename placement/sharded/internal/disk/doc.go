// Package disk has the parts of a sharded service's access to a durable store that need no knowledge of replication: group
// commit (Committer), the detection of a store that hangs (Stalls), and the listing of its contents at the start (Listing).
// NoteSimulatedUser lets a simulated crash release a store.
package disk
