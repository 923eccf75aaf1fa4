//go:build unix

package daemon

import "golang.org/x/sys/unix"

// isForbidden reports whether this user cannot write to a file or a folder.
func isForbidden(path string) bool { return unix.Access(path, unix.W_OK) != nil }
