// Package publishing decides which services, labels, roles and version an agent publishes: those of its configuration,
// or those that were set while it ran. It can keep the latter in a file.
//
// Of the two, the later one counts, for each label and each service by itself. The package needs no clock for that. It
// keeps the configured values beside the published ones, and a reload or a restart publishes each value that the
// configuration has changed since.
package publishing
