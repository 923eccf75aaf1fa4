package config

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// input is what a path has: one file, or those of a directory.
type input struct {
	// name is the path. directory is where relative names start.
	name, directory string
	files           []file
	// others are the files of a directory that are not read.
	others []string
}

type file struct {
	name    string
	content []byte
}

func (f file) equal(other file) bool {
	return f.name == other.name && bytes.Equal(f.content, other.content)
}

// oneFile returns the input of a file, or an empty one if it has no name.
func oneFile(name string, content []byte) input {
	in := input{name: name, directory: filepath.Dir(name)}
	if name != "" {
		in.files = []file{{name: name, content: content}}
	}
	return in
}

// readInput reads a file or a directory.
func readInput(path string) (input, error) {
	if path == "" {
		return oneFile("", nil), nil
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return readSettled(path, readDirectory)
	}
	content, err := smallfile.Read(path, maxFileBytes)
	if err != nil {
		return input{}, fileError(path, readProblem(err))
	}
	return oneFile(path, content), nil
}

// readSettled reads a directory until two passes agree. Kubernetes replaces all files of a ConfigMap in one step, and a
// single pass could mix old and new ones.
func readSettled(path string, read func(path string) (input, error)) (input, error) {
	const attempts = 4
	last, _ := read(path) // a failure has no files
	for range attempts {
		in, err := read(path)
		if slices.EqualFunc(last.files, in.files, file.equal) {
			return in, err
		}
		last = in
	}
	return input{}, fileError(path, "keeps changing while it is read: try again when its files are complete")
}

// IsFileName reports whether a file of this name in a directory is a part of the configuration.
func IsFileName(name string) bool {
	return !strings.HasPrefix(name, ".") && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name)))
}

// setAside matches hidden files, the leftovers of editors and package managers, and files that were renamed to turn them off.
var setAside = regexp.MustCompile(`(?i)^[.#]|~$|\.(bak|backup|old|new|orig|rej|save|sw.|tmp|off|disabled?|example|sample|dist|tmpl|tpl|j2|(dpkg|ucf|apk)-\w+|(rpm|pac)(new|save|orig))\b`)

// readDirectory reads the files of a directory in the order of their names. It follows symbolic links.
func readDirectory(path string) (input, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return input{}, fileError(path, readProblem(err))
	}
	in := input{name: path, directory: filepath.Clean(path)}
	for _, entry := range entries {
		switch name := filepath.Join(path, entry.Name()); {
		case IsFileName(entry.Name()):
			content, err := smallfile.Read(name, maxFileBytes)
			if errors.Is(err, fs.ErrNotExist) && entry.Type() == fs.ModeSymlink {
				return input{}, fileError(name, "links to a file that does not exist: correct the link, or remove it")
			} else if err != nil {
				return input{}, fileError(name, readProblem(err))
			}
			in.files = append(in.files, file{name: name, content: content})
		case !setAside.MatchString(entry.Name()):
			in.others = append(in.others, name)
		}
	}
	if len(in.files) == 0 { // as Docker leaves it when a mounted file is missing
		return input{}, fileError(path, "is a directory without a .yaml, .yml or .json file: add one, or check the name and the mount")
	}
	return in, nil
}

// warnAboutOthers warns about settings in files that are not read. Keys, programs and data may share the directory.
func (r *reader) warnAboutOthers(in input) {
	for _, name := range in.others {
		r.warnIfSettings(name, "has settings, but is not read: end its name in .yaml to use it, or in .disabled")
		below, _ := os.ReadDir(name) // most are not directories
		for _, entry := range below {
			isYAML := IsFileName(entry.Name()) && filepath.Ext(entry.Name()) != ".json" // a data directory has JSON
			if path := filepath.Join(name, entry.Name()); isYAML && !in.has(path) {
				r.warnIfSettings(path, "has settings, but subdirectories are not read: move it to "+in.directory+", or end its name in .disabled")
			}
		}
	}
}

// has reports whether a file is read, through a link.
func (in input) has(name string) bool {
	target, _ := os.Stat(name) // nil is not the same as any file
	return slices.ContainsFunc(in.files, func(f file) bool {
		info, _ := os.Stat(f.name)
		return os.SameFile(info, target)
	})
}

// firstKey matches the first name in YAML, JSON, TOML or HCL.
var firstKey = regexp.MustCompile(`^(?:[\s{"'-]|#.*\n)*([\w.-]+)["' ]*[:={]`)

// warnIfSettings warns about a regular file that begins with a setting or a section.
func (r *reader) warnIfSettings(name, message string) {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return
	}
	content, _ := smallfile.ReadText(name, maxFileBytes) // it may be a secret of another user
	match := firstKey.FindSubmatch(content)
	if match == nil || bytes.HasPrefix(content, []byte("#!")) || !r.isTopLevel(string(match[1])) {
		return
	}
	r.warn(Problem{Source: name}, "%s", message)
}

func fileError(name, message string) error {
	return &Error{Problems: []Problem{{Source: name, Message: message}}}
}

// readProblem describes why a file cannot be read, and the remedy.
func readProblem(err error) string {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "does not exist: check the name"
	case errors.Is(err, fs.ErrPermission):
		return "may not be read by this user: change its mode"
	}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return "cannot be read: " + err.Error()
}
