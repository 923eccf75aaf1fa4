//go:build !linux && !windows

package program

import "os"

// createInput returns an empty file without a name.
func createInput() (*os.File, error) {
	file, err := os.CreateTemp("", "hearsay-input-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		closeAll(file)
		return nil, err
	}
	return file, nil
}
