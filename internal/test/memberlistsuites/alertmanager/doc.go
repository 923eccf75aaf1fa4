// Package alertmanager imports the package of Alertmanager that uses memberlist.
// "make memberlist-suites" runs its tests, in the versions of this module.
package alertmanager
