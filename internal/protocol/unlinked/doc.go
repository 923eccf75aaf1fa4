// Package unlinked is the one place where code below the libraries names their methods and copies their field numbers.
//
// A node must act on some facts about libraries that it does not link, or has not started yet. The first member to restart decides for
// all whether the cluster stores data. A node announces the quorum in its data directory before the program calls quorum.Start. And
// the protocol lets the quorum's calls overtake others from the first datagram on. Linking the generated code of the libraries for
// that would make every program larger, so this package reads the few fields by number. Tests compare them with the schemas.
package unlinked
