package backup

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

// spoolMemory is the size of the pages that a spool keeps in memory.
const spoolMemory = 2 << 20

var errSpool = errors.New("cannot use a temporary file")

// spool is a list of pages. The first ones are in memory, and the rest in a temporary file.
type spool struct {
	// folder is the place for the file. If it is empty, that is os.TempDir.
	folder string
	file   *os.File
	pages  []spooledPage
	// bytes is the size of all pages.
	bytes int64
}

// spooledPage has the content of a page, or else its position in the file.
type spooledPage struct {
	content []byte
	offset  int64
	size    int
}

// add copies a page. Where no file can be created, as in a read-only container, all pages stay in memory.
func (s *spool) add(page []byte) error {
	offset := s.bytes
	s.bytes += int64(len(page))
	if s.file == nil && s.bytes > spoolMemory {
		s.createFile()
	}
	if s.file == nil {
		s.pages = append(s.pages, spooledPage{content: slices.Clone(page)})
		return nil
	}
	s.pages = append(s.pages, spooledPage{offset: offset, size: len(page)})
	if _, err := s.file.WriteAt(page, offset); err != nil {
		return fmt.Errorf("%w: %w: free some space on its disk", errSpool, err)
	}
	return nil
}

func (s *spool) createFile() {
	file, err := os.CreateTemp(s.folder, ".hearsay-import-")
	if err != nil {
		return
	}
	_ = os.Remove(file.Name()) // so that a crash leaves nothing behind; on Windows, only reset can do it
	s.file = file
}

// each calls a function with each page, up to its first error.
func (s *spool) each(use func(page []byte) error) error {
	for _, p := range s.pages {
		if p.size > 0 {
			p.content = make([]byte, p.size)
			if _, err := s.file.ReadAt(p.content, p.offset); err != nil {
				return fmt.Errorf("%w: %w: check its disk", errSpool, err)
			}
		}
		if err := use(p.content); err != nil {
			return err
		}
	}
	return nil
}

// reset drops the pages and the file.
func (s *spool) reset() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name())
	}
	*s = spool{folder: s.folder}
}
