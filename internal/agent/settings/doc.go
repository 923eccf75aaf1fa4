// Package settings is the section agent of a configuration. Each part of the agent has a file with its values and
// the table from which package internal/config reads, checks and documents them.
package settings
