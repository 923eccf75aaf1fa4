package main

import (
	"encoding/json"
	"errors"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
)

// settingFlags defines flags that stand for settings.
type settingFlags struct {
	*pflag.FlagSet
	// settings override the file, in the order of the command line.
	settings *[]string
	names    *wording.Names
}

// shorthand notes that a flag stands for a key. It returns set, extended to record each use for error messages.
func (f settingFlags) shorthand(name, key string, set func(string) error) func(string) error {
	f.names.Define(key, "-"+name)
	return func(value string) error {
		f.names.Record(key, "-"+name)
		return set(value)
	}
}

// define defines a flag that stands for a key and takes a value.
func (f settingFlags) define(name, key, help string, set func(string) error) {
	f.Func(name, help, f.shorthand(name, key, set))
}

// setting defines a flag for a setting with one value.
func (f settingFlags) setting(name, key, help string) {
	f.define(name, key, help, func(value string) error {
		*f.settings = append(*f.settings, key+"="+value)
		return nil
	})
}

// file defines a flag for the name of a file. Unlike a setting, it is relative to the working directory.
func (f settingFlags) file(name, key, help string) {
	f.define(name, key, help, func(value string) error {
		if value == "" {
			return errors.New("the name is empty")
		}
		path, err := filepath.Abs(value)
		*f.settings = append(*f.settings, key+"="+path)
		return err
	})
}

// entries defines a repeatable flag for a list. Each use gives one entry.
func (f settingFlags) entries(name, key, help string) {
	var entries []string
	index := 0
	f.define(name, key, help, func(value string) error {
		entries = append(entries, value)
		if len(entries) == 1 {
			index, *f.settings = len(*f.settings), append(*f.settings, "")
		}
		list, err := json.Marshal(entries)
		(*f.settings)[index] = key + "=" + string(list)
		return err
	})
}
