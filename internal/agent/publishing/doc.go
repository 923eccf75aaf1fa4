// Package publishing decides which services, labels, roles and version an agent publishes: the configured ones, or
// those set at run time. It can save the latter in the changes file, with the health that an operator has reported
// and the renewals of checks.
//
// The more recent value wins, separately for each label and service. This needs no clock: the package remembers the
// configured values, and a reload or restart publishes those that have been edited since.
//
// Any fixed precedence would either drop registrations or ignore edits.
package publishing
