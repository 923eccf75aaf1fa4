package codegen

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/schema"
)

// Write writes files below the output folder. In each folder that it writes to, it also
// removes generated files that are not in the list, for example those of deleted
// messages. It never changes other folders, which may belong to another schema.
//
// Write never replaces or removes a file without the header of this generator. Such a
// file at the path of a new one is an error. So is code of another protobuf generator in
// the same folder, because its types have the same names. Write checks this before it
// changes anything.
func Write(out string, files []File) error {
	plan := plan{out: out}
	for _, file := range files {
		plan.check(file)
	}
	if err := plan.findStale(files); err != nil {
		return err
	}
	if err := errors.Join(plan.errs...); err != nil {
		return err
	}
	return plan.execute(files)
}

// plan is the list of changes that Write makes.
type plan struct {
	out   string
	dirs  []string // folders to write to, relative to out
	stale []string // files to remove
	errs  []error
}

func (p *plan) check(file File) {
	name := filepath.Join(p.out, filepath.FromSlash(file.Path))
	if dir := path.Dir(file.Path); !slices.Contains(p.dirs, dir) {
		p.dirs = append(p.dirs, dir)
		p.checkDir(filepath.Join(p.out, filepath.FromSlash(dir)))
		p.checkPackage(filepath.Join(p.out, filepath.FromSlash(dir)), file)
	}
	switch own, err := isGenerated(name); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		p.errs = append(p.errs, err)
	case !own:
		p.errs = append(p.errs, fmt.Errorf("%s exists and hearsay-gen did not write it: move it or choose another output directory", name))
	}
}

// checkDir adds an error if the folder has code of another protobuf generator.
func (p *plan) checkDir(dir string) {
	others, _ := filepath.Glob(filepath.Join(escapeGlob(dir), "*.pb.go"))
	for _, other := range others {
		p.errs = append(p.errs, fmt.Errorf("%s was written by another generator and has types of the same names: choose another output directory", other))
	}
}

// checkPackage adds an error if the folder has other Go files with another package name than a new file.
func (p *plan) checkPackage(dir string, file File) {
	own := packageOf(file.Path, file.Content)
	others, _ := filepath.Glob(filepath.Join(escapeGlob(dir), "*.go"))
	for _, other := range others {
		if strings.HasSuffix(other, codeEnding) || strings.HasSuffix(other, "_test.go") {
			continue
		}
		isBuilt, _ := build.Default.MatchFile(dir, filepath.Base(other))
		if name := packageOf(other, nil); isBuilt && name != "" && own != "" && name != own {
			p.errs = append(p.errs, fmt.Errorf("%s is in package %s, and the generated code in %s: choose another output directory, or give the schema the go_package %q",
				other, name, own, cmp.Or(FolderPath(dir), "import/path")+";"+name))
			return
		}
	}
}

// packageOf returns the package name in a Go file, or "". If content is nil, it reads the file.
func packageOf(name string, content any) string {
	file, err := parser.ParseFile(token.NewFileSet(), name, content, parser.PackageClauseOnly)
	if err != nil {
		return ""
	}
	return file.Name.Name
}

// escapeGlob quotes the special characters of file name patterns.
func escapeGlob(dir string) string {
	return strings.NewReplacer(`*`, `[*]`, `?`, `[?]`, `[`, `[[]`).Replace(dir)
}

// findStale finds generated files that are not in the list.
func (p *plan) findStale(files []File) error {
	keep := map[string]bool{}
	for _, file := range files {
		keep[path.Clean(file.Path)] = true
	}
	for _, dir := range p.dirs {
		entries, err := os.ReadDir(filepath.Join(p.out, filepath.FromSlash(dir)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, entry := range entries {
			isOurs := strings.HasSuffix(entry.Name(), codeEnding) || strings.HasSuffix(entry.Name(), testEnding)
			if entry.IsDir() || !isOurs || keep[path.Join(dir, entry.Name())] {
				continue
			}
			name := filepath.Join(p.out, filepath.FromSlash(dir), entry.Name())
			own, err := isGenerated(name)
			if err != nil {
				return err
			}
			if own {
				p.stale = append(p.stale, name)
			}
		}
	}
	return nil
}

// isGenerated reports whether the first line of a file is the header of this generator.
func isGenerated(name string) (bool, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return false, err
	}
	first, _, _ := bytes.Cut(content, []byte("\n"))
	return isHeader(string(bytes.TrimRight(first, "\r"))), nil
}

func (p *plan) execute(files []File) error {
	for _, dir := range p.dirs {
		if err := os.MkdirAll(filepath.Join(p.out, filepath.FromSlash(dir)), 0o777); err != nil {
			return err
		}
	}
	var replacements []safefile.Replacement
	for _, file := range files {
		name := filepath.Join(p.out, filepath.FromSlash(file.Path))
		replacements = append(replacements, safefile.Replacement{Name: name, Content: file.Content})
	}
	if err := safefile.ReplaceAll(replacements, 0o666); err != nil {
		return err
	}
	for _, name := range p.stale {
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// WriteProtos writes hearsay's .proto files to the folder dir, for other compilers. The
// generator itself does not need them.
func WriteProtos(dir string) error {
	return fs.WalkDir(schema.FS, ".", func(name string, entry fs.DirEntry, err error) error {
		target := filepath.Join(dir, filepath.FromSlash(name))
		if err != nil || entry.IsDir() {
			return errors.Join(err, os.MkdirAll(target, 0o777))
		}
		content, err := schema.FS.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(target, content, 0o666)
	})
}

// FolderPath returns the import path of a folder, which need not exist, by the nearest go.mod. It is empty
// if there is none.
func FolderPath(folder string) string {
	folder, err := filepath.Abs(folder)
	for below := ""; err == nil; folder, below = filepath.Dir(folder), path.Join(filepath.Base(folder), below) {
		content, _ := os.ReadFile(filepath.Join(folder, "go.mod"))
		if name := modfile.ModulePath(content); name != "" {
			return path.Join(name, below)
		}
		if folder == filepath.Dir(folder) {
			break
		}
	}
	return ""
}

// CodeFinder returns a function for BuildOptions.HasCode. It asks the go command of the current folder, which
// downloads nothing.
func CodeFinder() func(importPath string) bool {
	known := map[string]bool{}
	return func(importPath string) bool {
		if _, ok := known[importPath]; !ok {
			list := exec.Command("go", "list", "-find", "-f", "{{.GoFiles}}", importPath)
			list.Env = append(os.Environ(), "GOPROXY=off", "GONOPROXY=none")
			files, _ := list.Output()
			known[importPath] = bytes.Contains(files, []byte(descriptorFile+codeEnding))
		}
		return known[importPath]
	}
}
