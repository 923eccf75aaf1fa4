package manual

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"
)

// Root returns the root of the repository, which must contain the working directory.
func Root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "ARCHITECTURE.md")); err == nil {
			return dir
		}
	}
	t.Fatal("the working directory is outside the repository")
	return ""
}

// Files returns the paths of the source files with one of the extensions, relative to the root.
func Files(t testing.TB, extensions ...string) (paths []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(Root(t)), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "dist", "vendor"}, name):
			return fs.SkipDir
		case !entry.IsDir() && slices.Contains(extensions, path.Ext(name)):
			paths = append(paths, name)
		}
		return nil
	})
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %d files with the extensions %q: %v", len(paths), extensions, err)
	}
	return paths
}

// ReadFile returns the content of a file. Its path is relative to the root.
func ReadFile(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(Root(t), path))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// ReadPage parses one page. Its path is relative to the root.
func ReadPage(t testing.TB, path string) Page {
	t.Helper()
	page, err := Parse(path, ReadFile(t, path))
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// Pages parses all pages.
func Pages(t testing.TB) (pages []Page) {
	t.Helper()
	for _, path := range Files(t, ".md") {
		pages = append(pages, ReadPage(t, path))
	}
	return pages
}
