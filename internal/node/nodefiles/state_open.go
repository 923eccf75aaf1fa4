package nodefiles

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// ErrWrongStateFile means that the state file is a directory, or that another running node uses it.
var ErrWrongStateFile = errors.New("not a state file of this node")

// lockSuffix ends the name of the lock file, which tells the state file of a running node from one in a cloned image.
const lockSuffix = ".lock"

// OpenState claims and reads the file. If it does not exist, this is the first start of the node. If it is damaged or
// belongs to another node, the node starts without it, because the other members remember its generation.
func OpenState(cfg Config, log *slog.Logger) (*State, error) {
	f := newState(cfg)
	if f.path == "" {
		return f, nil
	}
	if err := makeDataDir(f.dataDir); oserror.IsDiskFull(err) {
		f.failure.Store(&err)
	} else if err != nil {
		return nil, dataDirError(err)
	}
	if err := f.checkPlace(); err != nil {
		return nil, err
	}
	var rival string
	f.release, rival = safefile.Claim(f.path+lockSuffix, f.owner())
	if rival != "" {
		f.release()
		return nil, f.usedBy(rival)
	}
	log = log.With("node", f.NodeID, "file", f.path)
	switch kept, err := readState(f.path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		f.setDamagedAside(log.With("error", err))
	case kept.owner() != f.owner():
		f.setForeignAside(log, kept.owner())
	default:
		f.stateContent = kept
		f.Version = stateVersion
	}
	return f, nil
}

// CheckState is OpenState without any change.
func CheckState(cfg Config, log *slog.Logger) error {
	f := newState(cfg)
	if f.path == "" {
		return nil
	}
	if err := checkDataDir(f.dataDir); err != nil {
		return err
	}
	if err := f.checkPlace(); err != nil {
		return err
	}
	if rival := safefile.Rival(f.path+lockSuffix, f.owner()); rival != "" {
		return f.usedBy(rival)
	}
	const effect = "the node will rename it, and start without it"
	switch kept, err := readState(f.path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		log.Warn("state file not readable: "+effect, "file", f.path, "error", err)
	case kept.owner() != f.owner():
		log.Warn("state file of another node: "+effect, "file", f.path, "owner", kept.owner(),
			"finding", diagnosis.StateFile)
	}
	return nil
}

// checkPlace returns an error if no state file can be at the path.
func (f *State) checkPlace() error {
	switch found, err := os.Stat(f.path); {
	case errors.Is(err, fs.ErrNotExist):
		dir := filepath.Dir(f.path)
		if _, err := os.Stat(dir); err != nil && dir != filepath.Clean(f.dataDir) {
			return fmt.Errorf("hearsay: %w", setting.Errorf("{StateFile}: create the directory first: %w", err))
		}
	case err != nil:
		return fmt.Errorf("hearsay: %w", setting.Errorf("{StateFile}: %w", err))
	case !found.Mode().IsRegular():
		return fmt.Errorf("hearsay: %w",
			setting.Errorf("{StateFile}: %w: %s is not a regular file: give the name of a file, which the node creates", ErrWrongStateFile, f.path))
	}
	return nil
}

// usedBy returns the error for a file that another running node uses.
func (f *State) usedBy(rival string) error {
	field, place := "StateFile", "file"
	if f.dataDir != "" && f.path == filepath.Join(f.dataDir, StateFileName) {
		field, place = "DataDir", "directory"
	}
	return fmt.Errorf("hearsay: %w",
		setting.Errorf("{"+field+"}: %w: %s belongs to %s, which is running: use a separate %s for each node", ErrWrongStateFile, f.path, rival, place))
}

const startsWithout = "the node starts without it and learns its generation from the other members"

// setDamagedAside renames a file that the node cannot read. If that fails, the node never writes to it.
func (f *State) setDamagedAside(log *slog.Logger) {
	name, err := safefile.SetAside(f.path, ".damaged")
	if err != nil {
		log.Warn("state file not readable, and not replaced: "+startsWithout+"; remove the file", "rename_error", err,
			"finding", diagnosis.StateFile)
		f.failure.Store(new(fmt.Errorf("it is damaged, so remove it and restart the node: %w", err)))
		f.path = ""
		return
	}
	log.Warn("state file not readable, renamed: "+startsWithout, "renamed_to", name)
}

// setForeignAside renames the file of another node. If that fails, write refuses to replace it.
func (f *State) setForeignAside(log *slog.Logger, owner string) {
	name, err := safefile.SetAside(f.path, ".foreign")
	if err != nil {
		log.Warn("state file of another node, not replaced: "+startsWithout+"; remove the file", "owner", owner, "rename_error", err,
			"finding", diagnosis.StateFile)
		f.failure.Store(&err)
		return
	}
	log.Warn("state file of another node, renamed: "+startsWithout, "owner", owner, "renamed_to", name,
		"finding", diagnosis.StateFile)
	f.foreign.Store(&foreignFile{name, owner})
}

// foreignFile is the state file of another node, which this process has renamed to path.
type foreignFile struct{ path, owner string }

func (f *foreignFile) finding() diagnosis.Finding {
	return diagnosis.Finding{
		Kind:    diagnosis.StateFile,
		Problem: fmt.Sprintf("has found the state file of %s, as in a cloned image, and has started without it", f.owner),
		Remedy:  fmt.Sprintf("if the node ID and the cluster are right, remove %s, and build images without a state file", f.path),
	}
}

// reviewForeign ends the finding when the renamed file is gone.
func (f *State) reviewForeign() {
	if foreign := f.foreign.Load(); foreign != nil {
		if _, err := os.Lstat(foreign.path); errors.Is(err, fs.ErrNotExist) {
			f.foreign.Store(nil)
		}
	}
}
