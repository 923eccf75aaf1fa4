package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/basics/setting"
)

// StateFileName is the name of the node's state file in its data directory.
const StateFileName = "node.state"

// Files are the paths of the files that an agent writes. That of a file that it does not have is empty.
type Files struct {
	DataDir            string
	State, Changes, kv string
}

// filesOf gives each file its place. The node and the store find theirs by themselves; the agent only checks these two.
func filesOf(c *Config) Files {
	f := Files{DataDir: c.Node.DataDir, State: c.Node.StateFile, Changes: c.Agent.Service.ChangesFile, kv: c.Agent.Store.File}
	if f.DataDir == "" {
		return f
	}
	if f.State == "" {
		f.State = filepath.Join(f.DataDir, StateFileName)
	}
	if f.Changes == "" && !c.Node.Observer {
		f.Changes = filepath.Join(f.DataDir, "changes.json")
	}
	if f.kv == "" && c.Agent.Store.IsOn {
		f.kv = filepath.Join(f.DataDir, "kv.db")
	}
	return f
}

// checkDistinct returns an error if two files have the same path.
func (f Files) checkDistinct() error {
	switch {
	case isSameFile(f.DataDir, f.kv), isSameFile(f.DataDir, f.State), isSameFile(f.DataDir, f.Changes):
		return setting.Errorf("{data_dir} %s is also given as a file: name a file in it, or omit that setting", f.DataDir)
	case isSameFile(f.kv, f.State):
		return setting.Errorf("{-kv-file} is the state_file of the node, %s: give another file", f.kv)
	case isSameFile(f.kv, f.Changes):
		return setting.Errorf("{-kv-file} is the changes file, %s: give another file", f.kv)
	case isSameFile(f.Changes, f.State):
		return setting.Errorf("{agent.changes_file} is the state_file of the node, %s: give another file", f.Changes)
	}
	return nil
}

// CheckPlace returns an error if the agent cannot have a file at a path, unless that is empty. It does not open the file,
// which a running agent may use.
func (f Files) CheckPlace(path string) error {
	if path == "" {
		return nil
	}
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		folder := filepath.Dir(path)
		if _, err := os.Stat(folder); err != nil && !isSameFile(folder, f.DataDir) {
			return fmt.Errorf("%w: create the directory", err)
		}
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file: give the name of a file, which the agent creates", path)
	}
	return nil
}

const directoryRemedy = "give a directory that this user can create or write to"

// missingDirectory is an error of checkDirectory that another host or user may not have.
type missingDirectory struct{ error }

func (e missingDirectory) Unwrap() error { return e.error }

// checkDirectoryOf is checkDirectory, but passes the errors that depend on this host through HostProblem, with further keys.
func (c *Config) checkDirectoryOf(key, dir string, further ...string) error {
	err := checkDirectory(key, dir)
	if _, dependsOnHost := errors.AsType[missingDirectory](err); dependsOnHost {
		return c.HostProblem(err, append(further, key)...)
	}
	return err
}

// checkDirectory returns an error if the directory of a setting is missing and this user cannot create it, or if it is not a directory.
func checkDirectory(key, dir string) error {
	if dir == "" {
		return nil
	}
	nearest := dir
	info, err := os.Stat(nearest)
	for errors.Is(err, fs.ErrNotExist) && nearest != filepath.Dir(nearest) {
		if target, err := os.Readlink(nearest); err == nil {
			return missingDirectory{setting.Wrap(key, fmt.Errorf("%s is a link to %s, which is missing: create or mount that directory",
				nearest, target))}
		}
		nearest = filepath.Dir(nearest)
		info, err = os.Stat(nearest)
	}
	switch {
	case err != nil:
		return setting.Wrap(key, fmt.Errorf("%w: %s", err, directoryRemedy))
	case !info.IsDir():
		return setting.Wrap(key, fmt.Errorf("%s is not a directory: %s", nearest, directoryRemedy))
	case nearest != dir && isForbidden(nearest):
		return missingDirectory{setting.Wrap(key, fmt.Errorf("%s is missing, and this user cannot write to %s: %s", dir, nearest, directoryRemedy))}
	}
	return nil
}

// checkWritable returns an error if the directory of a setting exists, and this user cannot write to it.
func checkWritable(key, dir string) error {
	if _, err := os.Stat(dir); err == nil && isForbidden(dir) {
		return setting.Wrap(key, fmt.Errorf("this user cannot write to %s: %s", dir, directoryRemedy))
	}
	return nil
}

// checkReplaceable returns an error if this user cannot write to a file, or put another one in its place.
func checkReplaceable(name string) error {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	for _, path := range []string{name, filepath.Dir(name)} {
		if _, err := os.Stat(path); err == nil && isForbidden(path) {
			return fmt.Errorf("this user cannot write to %s: change its owner or mode", path)
		}
	}
	return nil
}

// isSameFile reports whether two names are set, and are the same path.
func isSameFile(a, b string) bool {
	first, _ := filepath.Abs(a)
	second, _ := filepath.Abs(b)
	return a != "" && b != "" && first == second
}
