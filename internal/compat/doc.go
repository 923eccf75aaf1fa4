// Package compat checks that an upgrade breaks neither programs of users nor their data.
//
// Names that the released version has, such as functions, flags, settings and metrics, must
// still exist and mean the same. A test describes the names of its package from the running
// code, and Check compares them with the released ones in testdata/released.names:
//
//	compat.Check(t, compat.Names{"hearsay agent -join": "value"})
//
// An addition passes. CONTRIBUTING.md has the promises and the steps to change a name.
//
// The tests of this package cover exported names, and the data in its folder testdata. The
// released version wrote all of it: files of a node, datagrams, and code from a schema. With the
// commands of both versions, they also upgrade a cluster agent by agent, and call a released
// agent ("make compat").
package compat
