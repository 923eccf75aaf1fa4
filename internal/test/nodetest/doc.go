// Package nodetest tests the public API of package hearsay, with nodes on every transport.
package nodetest
