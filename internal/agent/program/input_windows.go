package program

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// createInput returns an empty file, which the system removes when the last process has closed it.
func createInput() (*os.File, error) {
	name := filepath.Join(os.TempDir(), "hearsay-input-"+rand.Text())
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
}
