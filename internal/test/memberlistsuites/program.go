package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	memberlist = "github.com/hashicorp/memberlist"
	// These folders are relative to the root of the repository.
	modulesFolder     = "internal/test/memberlistsuites"
	replacementFolder = "hearsaymemberlist/replacement"
)

// program contains the compiled tests of a suite.
type program struct {
	file string
	// folder has the source of the tests. They run there, as with go test.
	folder string
	// tests are the names of the tests that have to run.
	tests []string
}

// compile builds the tests of a suite in the folder work, with or without the bridge.
func compile(s suite, bridged bool, work string) (*program, error) {
	module := filepath.Join(modulesFolder, s.module)
	p := &program{file: filepath.Join(work, fmt.Sprintf("%s-%t.test", s.fileName(), bridged))}
	goMod, err := copyModule(module, p.file, bridged)
	if err != nil {
		return nil, err
	}
	// -mod=mod adds the modules that only the tests and the bridge need to the copy of go.mod.
	args := []string{"test", "-c", "-o", p.file, "-vet=off", "-mod=mod", "-modfile=" + goMod, fmt.Sprint("-race=", *race)}
	if bridged {
		args = append(args, "-tags="+s.tags, "-covermode=atomic", "-coverpkg="+memberlist)
	}
	if _, err := output(module, "go", append(args, s.path)...); err != nil {
		return nil, err
	}
	if p.folder, err = output(module, "go", "list", "-f", "{{.Dir}}", s.path); err != nil {
		return nil, err
	}
	names, err := output(p.folder, p.file, "-test.list="+*pattern)
	for name := range strings.Lines(names) {
		name = strings.TrimSpace(name)
		if strings.HasPrefix(name, "Test") && s.omitted[name] == "" {
			p.tests = append(p.tests, name)
		}
	}
	return p, err
}

// copyModule copies go.mod and go.sum to files that begin with prefix, and returns the name of
// the first. For the bridge it adds the two lines of the manual, and one for hearsay's source.
func copyModule(module, prefix string, bridged bool) (string, error) {
	goMod := prefix + ".mod"
	if err := concatenate(goMod, module+"/go.mod"); err != nil {
		return "", fmt.Errorf("%w: run the command in the root of the repository", err)
	}
	if err := concatenate(prefix+".sum", module+"/go.sum", replacementFolder+"/go.sum"); err != nil || !bridged {
		return goMod, err
	}
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	// The go command accepts a fork under a third path only from a folder.
	original, err := output(module, "go", "list", "-f", "{{with .Module}}{{if .Replace}}{{.Dir}}{{else}}{{.Path}}@{{.Version}}{{end}}{{end}}", memberlist)
	if err != nil {
		return "", err
	}
	_, err = output(module, "go", "mod", "edit",
		"-replace="+memberlist+"="+filepath.Join(root, replacementFolder),
		"-replace=hearsay.invalid/memberlist="+original,
		"-replace=github.com/hearsay-gossip/hearsay="+root, goMod)
	return goMod, err
}

// concatenate writes the content of the sources to a file.
func concatenate(file string, sources ...string) error {
	var all []byte
	for _, source := range sources {
		content, err := os.ReadFile(source)
		if err != nil {
			return err
		}
		all = append(all, content...)
	}
	return os.WriteFile(file, all, 0o666)
}

// output runs a command in a folder, and returns what it has printed.
func output(folder, name string, args ...string) (string, error) {
	var complaint strings.Builder
	command := exec.Command(name, args...)
	command.Dir, command.Stderr = folder, &complaint
	printed, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, args[0], err, strings.TrimSpace(complaint.String()))
	}
	return strings.TrimSpace(string(printed)), nil
}
