package system

import "regexp"

var libraryPrefix = regexp.MustCompile(`^(hearsay|replica|state): `)

// Cause returns an error of the hearsay library without its package prefix, for wrapping in an error of this module.
// err must not be nil.
func Cause(err error) error { return cause{err} }

type cause struct{ err error }

func (c cause) Error() string { return libraryPrefix.ReplaceAllString(c.err.Error(), "") }
func (c cause) Unwrap() error { return c.err }
