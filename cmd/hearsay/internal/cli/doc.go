// Package cli has what the packages of the command hearsay share: errors with exit codes, flags for durations, safe
// output, and the warning about the owner of a replaced file.
package cli
