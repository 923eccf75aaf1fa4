// Package dskit imports the package of dskit that uses memberlist. "make memberlist-suites"
// runs its tests, in the versions of this module.
package dskit
