// Package serf imports the packages of serf that use memberlist. "make memberlist-suites"
// runs their tests, in the versions of this module.
package serf
