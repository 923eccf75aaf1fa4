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

// releaseFile is the JSON file in which a process leaves its unconfirmed releases of locks with a TTL, for the next
// process to deliver. ttl_releases.go decides what to save. The file exists only while there is such a release. hearsay
// 0.4 ignores it.
type releaseFile struct {
	// path is the name of the file, with its directory.
	path string
	// simulated is the disk of a simulated node, or nil on a real host.
	simulated *logfile.Disk
}

type releaseFileContent struct {
	Version  int       `json:"version"`
	Releases []release `json:"releases"`
}

// release has what is needed to recreate a longSession that is releasing its lock.
type release struct {
	// Group is the ID of the group that granted the lock.
	Group uint64 `json:"group"`
	// Session is the key of the session.
	Session uint64 `json:"session"`
	// WishesVersion is the version of the request that releases the lock. The Raft leader ignores requests with lower
	// versions.
	WishesVersion uint64 `json:"wishes_version"`
	// Name is the name of the lock.
	Name string `json:"name"`
	// Token is the fencing token of the grant.
	Token uint64 `json:"token"`
	// Period is the session's interval, a quarter of the TTL.
	Period uint64 `json:"period_microseconds"`
}

func newReleaseFile(dir string, simulated *logfile.Disk) *releaseFile {
	return &releaseFile{filepath.Join(dir, releaseFileName), simulated}
}

// read returns the saved releases. A missing or empty file has none.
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

// write replaces the file, or removes it if all is empty.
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
