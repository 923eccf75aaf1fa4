// Package synthetic has a node whose other members are written by a test. So a test of a library can have 10,000 members,
// and any history of their changes, without running the protocol.
package synthetic
