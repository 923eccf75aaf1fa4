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

const (
	releaseFileName     = "quorum.releases"
	releaseFileVersion  = 1
	maxReleaseFileBytes = 16 << 20
)

// releaseFile exists only while it has a release. hearsay 0.4 does not look at it.
type releaseFile struct {
	path string
	// simulated is nil on a real host.
	simulated *logfile.Disk
}

type releaseFileContent struct {
	Version  int       `json:"version"`
	Releases []release `json:"releases"`
}

// release is a longSession in stageReleasing.
type release struct {
	Group         uint64 `json:"group"`
	Session       uint64 `json:"session"`
	WishesVersion uint64 `json:"wishes_version"`
	Name          string `json:"name"`
	Token         uint64 `json:"token"`
	Period        uint64 `json:"period_microseconds"`
}

func newReleaseFile(dir string, simulated *logfile.Disk) *releaseFile {
	return &releaseFile{filepath.Join(dir, releaseFileName), simulated}
}

func (f *releaseFile) read() ([]release, error) {
	text, err := f.readBytes()
	if err != nil || len(text) == 0 {
		return nil, ignoreMissing(err)
	}
	var content releaseFileContent
	err = json.Unmarshal(text, &content)
	if err != nil {
		return nil, err
	}
	if content.Version != releaseFileVersion {
		return nil, fmt.Errorf("its format has version %d, but this hearsay reads %d", content.Version, releaseFileVersion)
	}
	return content.Releases, nil
}

func (f *releaseFile) readBytes() ([]byte, error) {
	switch {
	case f.simulated == nil:
		return smallfile.Read(f.path, maxReleaseFileBytes)
	case f.simulated.Files[f.path] == nil:
		return nil, fs.ErrNotExist
	}
	return f.simulated.File(f.path).Bytes, nil
}

func (f *releaseFile) write(all []release) error {
	if len(all) == 0 {
		return f.remove()
	}
	text, err := json.Marshal(releaseFileContent{releaseFileVersion, all})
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

func (f *releaseFile) remove() error {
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
