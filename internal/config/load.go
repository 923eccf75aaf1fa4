package config

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/smallfile"
)

// Load reads the configuration of a program that is not the agent.
func Load(path string, environ, flags []string) (*Settings, error) {
	return LoadAgent(nil, path, environ, flags)
}

// LoadAgent is like Load, but also reads the section agent.
func LoadAgent(agent AgentTable, path string, environ, flags []string) (*Settings, error) {
	if path == "" {
		return parse(agent, "", nil, environ, flags)
	}
	source, err := smallfile.Read(path, maxFileBytes)
	if err != nil {
		return nil, &Error{Problems: []Problem{{Source: path, Message: readProblem(err)}}}
	}
	return parse(agent, path, source, environ, flags)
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

// Parse is like Load, but takes the contents of the YAML file. Problems refer to the file by name.
func Parse(name string, source []byte, environ, flags []string) (*Settings, error) {
	return parse(nil, name, source, environ, flags)
}

func parse(agent AgentTable, name string, source []byte, environ, flags []string) (*Settings, error) {
	if len(source) > maxFileBytes {
		return readAll(agent, name, source, environ, flags)
	}
	source = smallfile.Text(source)
	settings, err := readAll(agent, name, source, environ, flags)
	if err != nil { // valid files are never changed
		if other := repaired(source); !bytes.Equal(other, source) {
			return readAll(agent, name, other, environ, flags)
		}
	}
	return settings, err
}

func readAll(agent AgentTable, name string, source []byte, environ, flags []string) (*Settings, error) {
	s := newSettings(agent, filepath.Dir(name))
	r := &reader{table: table(s), settings: s, places: make(map[string]place)}
	isReadable := name == "" || r.readFile(name, source)
	r.readEnvironment(environ)
	r.readFlags(flags)
	r.setComputedDefaults()
	if name == "" {
		name = "configuration"
	}
	if isReadable {
		r.check(name)
	}
	if err := r.err(); err != nil {
		return nil, err
	}
	r.warnAboutSections()
	r.warnAboutTCP()
	r.settings.places = r.places
	return r.settings, nil
}
