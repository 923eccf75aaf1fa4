// Package wording rewords errors for the command line. The libraries word theirs for Go programmers, with package prefixes
// and field names. It works on text, because many errors arrive through the admin API, possibly from another release.
package wording
