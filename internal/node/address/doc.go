// Package address chooses the addresses that a node advertises, for as long as the node runs.
//
// A configured address stands, and so does an address to which the socket is bound. Every other one
// is a guess, until a member has reached the node there. The guesses are, in this order: the address
// from which this host reaches the members, the address that members observe, and the addresses of
// the host's interfaces. If no member reaches the node at one of them, the next one is tried.
package address
