// Package testnode gives the nodes of a test their sockets in memory and their seeds. Each test has
// a network and a series of seeds of its own, so neither depends on the order of the tests.
//
// Call its functions inside the bubble of testing/synctest, with the t of the bubble.
package testnode
