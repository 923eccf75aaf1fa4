package quorum

import (
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

const (
	releaseFileName    = "quorum.releases"
	releaseFileVersion = 1
)

// releaseFile is the JSON file in which a process leaves its unconfirmed releases of locks with a TTL, for the next
// process to deliver. ttl_releases.go decides what to save. The file exists only while there is such a release.
type releaseFile struct{ jsonFile }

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
	return &releaseFile{jsonFile{filepath.Join(dir, releaseFileName), simulated}}
}

// read returns the saved releases. A missing or empty file has none.
func (f *releaseFile) read() ([]release, error) {
	var content releaseFileContent
	if err := f.decode(releaseFileVersion, &content); err != nil {
		return nil, err
	}
	return content.Releases, nil
}

// write replaces the file, or removes it if all is empty.
func (f *releaseFile) write(all []release) error {
	if len(all) == 0 {
		return f.remove()
	}
	return f.replace(releaseFileContent{releaseFileVersion, all})
}
