package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/hearsay-gossip/hearsay/clusterstate/internal/ledger"
	"github.com/hearsay-gossip/hearsay/internal/data/backupfile"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// This file is the entry point for clusterstate.Store.Import. It tells the format from the first bytes of the input, and
// hands over to file.go or json.go.

// Format is a kind of input.
type Format string

// The formats.
const (
	// Backup is the output of Store.WriteBackup: a JSON line for each stored entry, between a Header and a Trailer.
	Backup Format = "backup"
	// Export is the output of "hearsay kv export" without -backup: JSON lines. They have a header and a trailer, unless
	// a release before 0.7 or a person has written them.
	Export Format = "export"
	// File is a copy of a store's file.
	File Format = "kv.db"
	// Consul is the output of "consul kv export".
	Consul Format = "consul"
)

// Reader reads one input. The caller sets the first group of fields, and Read sets the second.
type Reader struct {
	// Add receives the selected entries: in the input's order for JSON, and key by key for a File. An error stops Read.
	Add func(Entry) error
	// Selects reports whether the caller wants a key.
	Selects func(field ledger.Field, key string) bool
	// HasExpired reports whether an Entry.Expires has passed. An expired entry may reach Add without its value.
	HasExpired func(expires int64) bool
	// Memory limits the selected state in a File, in bytes. Above it, the error is ledger.ErrFull.
	Memory int
	// TempDir is the directory in which large writes of a File are buffered. The default is os.TempDir.
	TempDir string

	// Format is set before the first call of Add. It stays empty for JSON without objects.
	Format Format
	// Flagged counts the entries from Consul whose field "flags" is not 0. hearsay drops these flags.
	Flagged int
	// ShowsEnd is true if a cut at any place would have been noticed.
	ShowsEnd bool
	// HasSkipped is true if Selects has rejected an entry.
	HasSkipped bool
}

// ErrIncomplete means that the input is truncated or damaged. Add has received its intact entries.
var ErrIncomplete = errors.New("the input is incomplete")

// wrongStarts identify the files that are easily given by mistake.
var wrongStarts = []struct{ start, problem string }{
	{"\x1f\x8b", `is compressed: unpack it with gzip -dc. If it is a snapshot of Consul, use "consul kv export" instead`},
	{string(logfile.Quorum), "is the file of a quorum: give kv.db"},
	{string(logfile.Store), "is the file of a sharded service: give kv.db"},
}

// Read reads the input to its end, or to the first error.
func (r *Reader) Read(input io.Reader) error {
	source := &source{reader: input}
	err := r.read(bufio.NewReader(source))
	if source.err != nil {
		return fmt.Errorf("cannot read the input: %w", source.err)
	}
	return err
}

func (r *Reader) read(in *bufio.Reader) error {
	start, _ := in.Peek(len(logfile.ClusterState)) // the input may be shorter
	if string(start) == string(logfile.ClusterState) {
		r.Format = File
		return r.readFile(in)
	}
	if backupfile.Is(in) {
		return r.readClusterBackup(in)
	}
	for _, wrong := range wrongStarts {
		if bytes.HasPrefix(start, []byte(wrong.start)) {
			return errors.New("the input " + wrong.problem)
		}
	}
	return r.readText(in)
}

// readClusterBackup reads the cluster state in a backup of maps and state.
func (r *Reader) readClusterBackup(in io.Reader) error {
	file, err := backupfile.Open(in)
	if err != nil {
		return err
	} else if !file.HasState {
		return errors.New("the backup has only maps: import each into its map")
	}
	state := &source{reader: file.State()}
	err = r.readText(state)
	return cmp.Or(state.err, err)
}

// source keeps the failure of a reader, so that no parser takes a broken connection for the end of a file.
type source struct {
	reader io.Reader
	// err is the last error of reader other than io.EOF, or nil.
	err error
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	n, err := s.reader.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}
