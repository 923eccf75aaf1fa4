package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// tree is the source code of one side of a comparison.
type tree struct {
	root string
	// cache is the folder for the results of a commit. It is empty for the working tree, whose results are not kept.
	cache string
}

// openTree returns a commit of a repository, which it checks out below the folder cache. An empty name means the working tree.
func openTree(repository, name, cache string) (tree, error) {
	if name == "" {
		return tree{root: repository}, nil
	}
	commit, err := output(repository, "git", "rev-parse", "--verify", name+"^{commit}")
	if err != nil {
		return tree{}, err
	}
	commit = strings.TrimSpace(commit)
	t := tree{root: filepath.Join(cache, commit, "source"), cache: filepath.Join(cache, commit)}
	if _, err := os.Stat(t.root); err == nil {
		return t, nil
	}
	return t, t.checkOut(repository, commit)
}

// checkOut fills the root under another name first, so that an interrupted run leaves no partial tree.
func (t tree) checkOut(repository, commit string) error {
	if err := os.MkdirAll(t.cache, 0o700); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(t.cache, "partial")
	if err != nil {
		return err
	}
	defer os.RemoveAll(partial)
	if _, err := output(repository, "git", "clone", "--quiet", "--shared", "--no-checkout", ".", partial); err != nil {
		return err
	}
	if _, err := output(partial, "git", "checkout", "--quiet", commit); err != nil {
		return err
	}
	return os.Rename(partial, t.root)
}

// results returns the results of the selected tests of a package.
func (t tree) results(folder string, selected *regexp.Regexp) (results, error) {
	if t.cache == "" {
		return runTests(filepath.Join(t.root, folder), selected)
	}
	all, err := t.cachedResults(folder)
	maps.DeleteFunc(all, func(test string, _ result) bool { return !selected.MatchString(test) })
	return all, err
}

// cachedResults runs all tests of a package, unless an earlier comparison has.
func (t tree) cachedResults(folder string) (results, error) {
	key := fmt.Sprintf("%s,%s,%d", filepath.Clean(folder), runtime.Version(), testenv.Seed(0))
	file := filepath.Join(t.cache, url.PathEscape(key)+".json")
	var all results
	content, err := os.ReadFile(file)
	if err == nil && json.Unmarshal(content, &all) == nil {
		return all, nil
	}
	all, err = runTests(filepath.Join(t.root, folder), regexp.MustCompile(""))
	if err != nil {
		return nil, err
	}
	content, err = json.Marshal(all)
	if err != nil {
		return nil, err
	}
	return all, os.WriteFile(file, content, 0o600)
}
