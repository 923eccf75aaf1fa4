package main

import (
	"encoding/json"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

// dataFile is the content of the file that -data names. Command internal/tools/plots reads it.
type dataFile struct {
	Command, Date, Environment string
	Detection, Robustness      []row
	Curve                      []point
}

func newDataFile(arguments []string) dataFile {
	return dataFile{
		Command:     "make compare NAME=detector FLAGS='" + strings.Join(arguments, " ") + "'",
		Date:        time.Now().Format(time.DateOnly),
		Environment: environment(),
	}
}

// environment leaves out the machine, on which results in virtual time do not depend.
func environment() string { return runtime.Version() + " and memberlist " + memberlistVersion() }

func memberlistVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == "github.com/hashicorp/memberlist" {
				return module.Version
			}
		}
	}
	return "of an unknown version"
}

// write replaces the named file. It does nothing if the name is empty.
func (d dataFile) write(name string) error {
	if name == "" {
		return nil
	}
	text, err := json.MarshalIndent(d, "", "\t")
	if err != nil {
		return err
	}
	// One line for each summary keeps the file short enough to read.
	compact := regexp.MustCompile(`\{\s*"Mean"[^}]*\}`).ReplaceAllStringFunc(string(text), func(s string) string {
		return strings.Join(strings.Fields(s), " ")
	})
	return os.WriteFile(name, []byte(compact+"\n"), 0o666)
}
