//go:build unix

package safefile

import (
	"io/fs"
	"syscall"
)

// OwnerOf returns the owner of a file.
func OwnerOf(file fs.FileInfo) Owner {
	if stat, ok := file.Sys().(*syscall.Stat_t); ok {
		return Owner{int(stat.Uid), int(stat.Gid)}
	}
	return Owner{-1, -1}
}
