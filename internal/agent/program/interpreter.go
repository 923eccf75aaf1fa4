package program

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// minBinaryBytes is less than the size of any usual compiled program.
const minBinaryBytes = 4 << 10

// HostError is an error of [Program.Check] for a script that may run on another system, as another user or with another PATH.
type HostError struct{ error }

// checkInterpreter checks the first line of a script. It accepts all that it cannot judge.
func checkInterpreter(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return checkUnreadable(path, err)
	}
	defer file.Close()
	start := make([]byte, 256)
	n, _ := file.Read(start)
	line, _, _ := strings.Cut(string(start[:n]), "\n")
	command, isScript := strings.CutPrefix(line, "#!")
	switch words := strings.Fields(command); {
	case !isScript && n > 0 && !bytes.Contains(start[:n], []byte{0}):
		return fmt.Errorf("the program %s is a script without an interpreter: begin it with a line such as #!/bin/sh", path)
	case isScript && strings.HasSuffix(line, "\r"):
		return fmt.Errorf("the lines of the program %s end with CR: save it with Unix line endings", path)
	case isScript && len(words) > 0 && filepath.IsAbs(words[0]):
		if _, err := exec.LookPath(words[0]); err != nil {
			return fmt.Errorf("the program %s needs the interpreter %q: install it, or correct the first line", path, words[0])
		}
		if filepath.Base(words[0]) == "env" {
			return checkEnv(path, words[1:])
		}
	}
	return nil
}

// checkUnreadable refuses a script that its interpreter could not read. A compiled program need not be readable, and only
// the size tells them apart.
func checkUnreadable(path string, cause error) error {
	if info, err := os.Stat(path); err == nil && errors.Is(cause, fs.ErrPermission) && info.Size() < minBinaryBytes {
		return HostError{fmt.Errorf("the agent may not read the script %s: run chmod +r on it, or change its owner", path)}
	}
	return nil
}

// checkEnv checks the words after env in the first line of a script.
func checkEnv(path string, words []string) error {
	isSplit := runtime.GOOS != "linux" // Linux passes all words as one
	if len(words) > 0 && words[0] == "-S" {
		words, isSplit = words[1:], true
	}
	if len(words) == 0 || words[0][0] == '-' || strings.ContainsAny(words[0], `=$'"\`) {
		return nil
	}
	if len(words) > 1 && !isSplit {
		return HostError{fmt.Errorf("the first line of the program %s gives env several words: write env -S", path)}
	}
	if _, err := exec.LookPath(words[0]); errors.Is(err, exec.ErrNotFound) || err != nil && filepath.IsAbs(words[0]) {
		return HostError{fmt.Errorf("the program %s needs the interpreter %q in the PATH of the agent: install it, or correct the first line", path, words[0])}
	}
	return nil
}
