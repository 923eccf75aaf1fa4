// Package discard decides whether a cluster needs the volumes of members that have stopped. It is behind
// hearsay.WaitSafeToDiscard.
//
// The member that wants to know calls all running members. Each part of a node, such as its quorum, adds to the answer what
// it can vouch for at that moment (answer.go). The caller then looks in the answers for proof that the others have all that
// the volumes may have (verdict.go).
//
// Only a member itself knows whether others have its last writes to cluster state, and says so when it leaves. Its adverts say to
// which quorum its volume belongs (volume.go). The others remember both (departures.go), and tell the members that start later
// (witness.go). Where nobody has seen them, the answer is no.
//
// What is proved stays true while the named members do not start again: a new vote or replica goes only to a running member.
// So the answers need not be from the same instant.
package discard
