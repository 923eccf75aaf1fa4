//go:build !unix

package smallfile

import "io/fs"

// OwnerOf returns the owner of a file.
func OwnerOf(fs.FileInfo) Owner { return Owner{-1, -1} }
