package config

import (
	"errors"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

// Load reads a configuration from four sources. Later sources override earlier
// ones:
//
//  1. the defaults
//  2. the YAML file or the directory at path, or none if path is empty
//  3. environ, in the form of os.Environ
//  4. flags, as "key=value" pairs, or "key+=value" to add to a list
//
// The .yaml, .yml and .json files of a directory are merged in the order of their
// names. A later file overrides single values, and adds to lists and maps.
//
// Relative file names in all sources are resolved against the directory of the
// YAML file. Without a file, that is the working directory.
//
// Load returns either valid settings or an *Error with all problems. It opens
// no file outside path.
func Load(path string, environ, flags []string) (*Settings, error) {
	return public(config.Load(path, environ, flags))
}

// Parse is like Load, but takes the contents of the YAML file. Problems refer to the file by name.
func Parse(name string, source []byte, environ, flags []string) (*Settings, error) {
	return public(config.Parse(name, source, environ, flags))
}

// public converts the results of the reader.
func public(s *config.Settings, err error) (*Settings, error) {
	if invalid, ok := errors.AsType[*config.Error](err); ok {
		err = &Error{Problems: convert[Problem](invalid.Problems)}
	}
	if err != nil {
		return nil, err
	}
	return publicSettings(s), nil
}
