package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// The files of a store. The logs have the odd and the even generations.
const (
	formatName  = "format"
	oddLogName  = "1.wal"
	evenLogName = "2.wal"
	treeName    = "data.db"

	fileMode      = 0o600
	directoryMode = 0o700
)

// formatLine is the content of the file formatName, in all versions.
const (
	formatLine    = "hearsay diskstore %d\n"
	formatVersion = 1
)

// prepareDirectory returns nil when a directory is marked as a store that this version can read.
func prepareDirectory(dir string) error {
	if err := safefile.MakeFolder(dir, directoryMode); err != nil {
		return err
	}
	line, err := smallfile.Read(filepath.Join(dir, formatName), 4<<10)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(bytes.Trim(line, "\x00")) == 0 { // also after a crash in markDirectory
		return markDirectory(dir)
	}
	var version int
	if _, err := fmt.Sscanf(string(line), formatLine, &version); err != nil || version < 1 {
		return damagef("the file %s says %.40q", formatName, line)
	}
	if version > formatVersion {
		return fmt.Errorf("the store has format %d, and this version of hearsay reads format %d: run the newer version that wrote it", version, formatVersion)
	}
	return nil
}

// markDirectory makes an empty directory a store. What systems put on a new volume does not count.
func markDirectory(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		switch name := entry.Name(); {
		case name == oddLogName || name == evenLogName:
			return damagef("the file %s is missing or empty", formatName)
		case name != formatName && name != "lost+found" && !strings.HasPrefix(name, "."):
			return fmt.Errorf("the directory is not a store, and contains %q: name an empty or new one, such as a subdirectory", name)
		}
	}
	return safefile.CreateMarker(filepath.Join(dir, formatName), fmt.Appendf(nil, formatLine, formatVersion))
}
