package raftlog

import (
	"errors"
	"fmt"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	quorumv1 "github.com/hearsay-gossip/hearsay/quorum/internal/gen/hearsay/quorum/v1"
	"io/fs"
	"path/filepath"
	"slices"
)

// Name is the name of the file in its directory.
const Name = logfile.QuorumName

// pageBytes is the size of the pages into which a record is divided for package logfile.
const pageBytes = 128 << 10

// ErrDamaged means that only a part of the file could be read.
var ErrDamaged = logfile.ErrDamaged

var errNewer = errors.New("a newer version of hearsay has written the file, which stays as it is: run that version")

// File stores a Log as a sequence of records: a result of Log.Whole, followed by results of Log.Delta and Log.IdentityDelta.
// Package logfile provides checksums, syncing and locking. A File is not safe for concurrent use.
type File struct {
	// Path is the name of the file, with its directory.
	Path string

	// header names the kind of file and the cluster. A file with another header is refused.
	header logfile.Header
	// simulated is the disk of a simulated node, or nil on a real host.
	simulated *logfile.Disk
	// log is the open file, or nil.
	log logfile.Log
}

// NewFile returns the file in a directory, and does not open it.
func NewFile(dir, cluster string, simulated *logfile.Disk) *File {
	return &File{Path: filepath.Join(dir, Name), header: logfile.Header{Kind: logfile.Quorum, Cluster: cluster}, simulated: simulated}
}

// Open locks and reads the file. A missing file gives a log without an identity. With ErrDamaged, Open also returns the
// log up to the damage. No replica may vote with that log, because it may lack entries or a vote that were acknowledged.
func (f *File) Open() (*Log, error) {
	l := New(quorumv1.Identity{})
	var encoded []byte
	read := func(page []byte, isLast bool) error {
		encoded = append(encoded, page...)
		if !isLast {
			return nil
		}
		var r quorumv1.Record
		if err := r.Unmarshal(encoded); err != nil {
			return err
		}
		encoded = nil
		if r.Version > version {
			return errNewer
		}
		return l.load(&r)
	}
	var err error
	if f.simulated != nil {
		f.log, err = f.simulated.File(f.Path).Open(f.header, read)
	} else {
		f.log, err = logfile.Patiently(logfile.OpenWithFolder)(f.Path, f.header, read)
	}
	if errors.Is(err, errNewer) {
		return nil, fmt.Errorf("%s: %w", f.Path, errNewer)
	}
	return l, err
}

// Write returns when r is durable. A result of Log.Whole replaces the file's content, and any other is appended.
func (f *File) Write(r *quorumv1.Record) error {
	if f.log == nil {
		if _, err := f.Open(); err != nil {
			return err
		}
	}
	pages := slices.Chunk(r.AppendTo(nil), pageBytes)
	if r.Snapshot != nil {
		return f.log.Replace(pages)
	}
	return f.log.Append(pages)
}

// AsideSuffix is added to the name of a file that is no longer used, with a number if that name is taken.
const AsideSuffix = ".old"

// SetAside renames the file. The next Write begins a new one.
func (f *File) SetAside() error {
	f.Close()
	if f.simulated != nil {
		old := f.simulated.File(f.Path)
		f.simulated.File(f.Path+AsideSuffix).Bytes, old.Bytes = old.Bytes, nil
		return nil
	}
	if _, err := safefile.SetAside(f.Path, AsideSuffix); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Close lets another process open the file.
func (f *File) Close() {
	if f.log != nil {
		_ = f.log.Close() // each write was synced
		f.log = nil
	}
}
