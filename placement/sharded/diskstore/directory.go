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

// A store owns a whole directory, and marks it with a small text file that names the version of the format. openEngine checks
// that file before it opens any other, so that it never writes to an unrelated directory, or to a newer release's store.

// The files of a store. Its two write-ahead logs take turns, and the turns are numbered by generations (see engine.go).
const (
	formatName   = "format"  // marks the directory as a store
	oddLogName   = "1.wal"   // the log of generations 1, 3, 5, ...
	evenLogName  = "2.wal"   // the log of generations 2, 4, 6, ...
	databaseName = "data.db" // the bbolt database
)

// Only the user of the process may read the store.
const (
	fileMode      = 0o600
	directoryMode = 0o700
)

const (
	// formatLine is the content of the format file. It must never change, so that each release can read the version in it.
	formatLine = "hearsay diskstore %d\n"
	// formatVersion is the version that this release writes, and the highest that it reads.
	formatVersion = 2
	// maxFormatBytes is the size above which the format file is refused without being read.
	maxFormatBytes = 4 << 10
)

// prepareDirectory makes sure that dir is a store whose format this release can read. A missing or empty directory becomes one.
func prepareDirectory(dir string) error {
	if err := safefile.MakeFolder(dir, directoryMode); err != nil {
		return err
	}
	line, err := smallfile.Read(filepath.Join(dir, formatName), maxFormatBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(bytes.Trim(line, "\x00")) == 0 {
		// The format file is missing, or a crash in markDirectory has left it empty or filled with zeros.
		return markDirectory(dir)
	}
	var version int
	if _, err := fmt.Sscanf(string(line), formatLine, &version); err != nil || version < 1 {
		return damagef("the file %s says %.40q", formatName, line)
	}
	if version > formatVersion {
		return fmt.Errorf("the store has format %d, and this version of hearsay reads format %d: run the newer version that wrote it",
			version, formatVersion)
	}
	return nil
}

// markDirectory writes the format file, unless the directory has other contents. Hidden files and lost+found are ignored, because
// operating systems put them on new volumes.
func markDirectory(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name := entry.Name()
		isIgnored := name == "lost+found" || strings.HasPrefix(name, ".")
		switch {
		case name == oddLogName || name == evenLogName: // the logs are created only after the format file is synced
			return damagef("the file %s is missing or empty", formatName)
		case name != formatName && !isIgnored:
			return fmt.Errorf("the directory is not a store, and contains %q: name an empty or new one, such as a subdirectory", name)
		}
	}
	return writeFormat(dir)
}

// writeFormat writes the format file. In an existing one only the digit changes, so a crash leaves the old or the new version.
func writeFormat(dir string) error {
	return safefile.CreateMarker(filepath.Join(dir, formatName), fmt.Appendf(nil, formatLine, formatVersion))
}
