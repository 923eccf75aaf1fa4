// Package nettest tests nodes with hostile peers, in virtual time and on sockets in memory. One test
// runs a cluster for each transport on the sockets of the kernel. The package contains only tests.
//
// The tests in its folder hosts run clusters on several hosts.
package nettest
