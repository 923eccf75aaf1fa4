//go:build unix

package agent

import "golang.org/x/sys/unix"

// isForbidden reports whether this user cannot create files in a folder.
func isForbidden(folder string) bool { return unix.Access(folder, unix.W_OK) != nil }
