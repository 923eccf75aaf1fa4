// Package lawtest is for generated tests. It checks the handles of a message of cluster state against the options in its
// schema, with random histories of three members.
//
// A failure logs the value of WIRETEST_SEED that repeats it.
package lawtest
