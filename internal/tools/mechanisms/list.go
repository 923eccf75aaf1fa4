package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
)

// listFile is the name of the file in which a package lists its mechanisms.
const listFile = "mechanisms.txt"

// mechanism is one paragraph of a list. The package comment describes the fields.
type mechanism struct {
	name, guarantee, function, off, test string
	// folder has the function and the list, and testFolder the tests. Both are relative to the root of the repository.
	folder, testFolder string
}

// readLists returns the mechanisms of all packages below root.
func readLists(root string) (all []mechanism, err error) {
	files := os.DirFS(root)
	err = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case entry.Name() != listFile:
			return nil
		}
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		list, err := parseList(path.Dir(name), string(text))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, list...)
		return nil
	})
	return all, err
}

func parseList(folder, text string) (list []mechanism, err error) {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		paragraph = strings.TrimSpace(paragraph)
		if paragraph == "" {
			continue
		}
		m, err := parseMechanism(folder, paragraph)
		if err != nil {
			return nil, fmt.Errorf("%w, in:\n%s", err, paragraph)
		}
		list = append(list, m)
	}
	return list, nil
}

func parseMechanism(folder, paragraph string) (mechanism, error) {
	m := mechanism{folder: folder}
	fields := map[string]*string{
		"name": &m.name, "guarantee": &m.guarantee, "func": &m.function, "off": &m.off, "test": &m.test, "in": &m.testFolder,
	}
	for line := range strings.Lines(paragraph) {
		key, value, _ := strings.Cut(line, ":")
		field := fields[key]
		if field == nil {
			return m, fmt.Errorf("unknown key %q: use name, guarantee, func, off, test or in", key)
		}
		if *field != "" {
			return m, fmt.Errorf("%s is given twice: put an empty line between two mechanisms", key)
		}
		*field = strings.TrimSpace(value)
	}
	if m.name == "" || m.function == "" || m.off == "" {
		return m, errors.New("a mechanism needs the keys name, func and off")
	}
	m.testFolder = cmp.Or(m.testFolder, folder)
	return m, nil
}
