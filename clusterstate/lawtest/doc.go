// Package lawtest supports generated tests. It runs random histories on three members to check that the handles of a
// cluster state message follow the options in its schema.
//
// A failed test logs the value of WIRETEST_SEED that reproduces it.
package lawtest
