//go:build !unix

package daemon

// isForbidden reports false: on this system, only an attempt shows whether a user can create files in a folder.
func isForbidden(string) bool { return false }
