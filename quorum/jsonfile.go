package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

const maxJSONFileBytes = 16 << 20

// jsonFile is a small file in which a process leaves something for the next one, beside the Raft log or without one. It has a
// JSON object with the field "version", and is replaced atomically.
type jsonFile struct {
	// path is the name of the file, with its directory.
	path string
	// simulated is the disk of a simulated node, or nil on a real host.
	simulated *logfile.Disk
}

// decode reads a file of one version into content. A missing or empty file leaves that unchanged.
func (f jsonFile) decode(version int, content any) error {
	text, err := f.readBytes()
	if err != nil || len(text) == 0 {
		return ignoreMissing(err)
	}
	var header struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(text, &header); err != nil {
		return err
	}
	if header.Version != version {
		return fmt.Errorf("its format has version %d, but this hearsay reads %d", header.Version, version)
	}
	return json.Unmarshal(text, content)
}

func (f jsonFile) readBytes() ([]byte, error) {
	switch {
	case f.simulated == nil:
		return smallfile.Read(f.path, maxJSONFileBytes)
	case f.simulated.Files[f.path] == nil:
		return nil, fs.ErrNotExist
	}
	return f.simulated.File(f.path).Bytes, nil
}

func (f jsonFile) replace(content any) error {
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	if f.simulated != nil {
		file := f.simulated.File(f.path)
		if file.Err == nil {
			file.Bytes = text
		}
		return file.Err
	}
	err = safefile.MakeFolder(filepath.Dir(f.path), 0o700)
	if err != nil {
		return err
	}
	return safefile.Replace(f.path, text)
}

func (f jsonFile) remove() error {
	if f.simulated != nil {
		delete(f.simulated.Files, f.path)
		return nil
	}
	return ignoreMissing(os.Remove(f.path))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
