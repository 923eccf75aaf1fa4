// Package wording rewords errors for the command line. The libraries word theirs for Go programmers, with package prefixes and field
// names. It reads the fields from the errors. It finds the prefixes in the text, because many errors arrive through the admin API.
package wording
