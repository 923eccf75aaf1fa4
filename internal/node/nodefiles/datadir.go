package nodefiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// mkdirAll is replaced by a test that needs a full disk.
var mkdirAll = safefile.MakeFolder

// checkDataDir returns an error if Config.DataDir is neither a directory nor missing.
func checkDataDir(dir string) error {
	if dir == "" {
		return nil
	}
	switch found, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return dataDirError(err)
	case !found.IsDir():
		return dataDirError(fmt.Errorf("%s is not a directory", dir))
	}
	return nil
}

// makeDataDir creates Config.DataDir, if it is set and missing.
func makeDataDir(dir string) error {
	if dir == "" {
		return nil
	}
	return mkdirAll(dir, 0o700)
}

func dataDirError(cause error) error {
	return fmt.Errorf("hearsay: %w", setting.Errorf("{DataDir}: %w: give a directory that this user can create or write to", cause))
}
