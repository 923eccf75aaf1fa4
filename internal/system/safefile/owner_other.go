//go:build !unix

package safefile

import "io/fs"

// OwnerOf returns the owner of a file.
func OwnerOf(fs.FileInfo) Owner { return Owner{-1, -1} }
