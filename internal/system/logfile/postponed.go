package logfile

import (
	"errors"
	"iter"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay/internal/system/oserror"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// OpenWithFolder is Open, but also creates the folder. If the disk has no room for the folder or a new file, it returns an empty
// log, each of whose changes tries again.
func OpenWithFolder(name string, header Header, read Reader) (Log, error) {
	l, err := openWithFolder(name, header, read)
	if oserror.IsDiskFull(err) {
		if _, err := os.Stat(name); errors.Is(err, os.ErrNotExist) {
			header.Aside = "" // that is done
			return &postponed{name: name, header: header}, nil
		}
	}
	return l, err
}

func openWithFolder(name string, header Header, read Reader) (Log, error) {
	if err := safefile.MakeFolder(filepath.Dir(name), 0o700); err != nil {
		return nil, explain(name, err)
	}
	return Open(name, header, read)
}

// postponed is a log whose file could not be created at first.
type postponed struct {
	name   string
	header Header
	// log is nil until the file exists.
	log Log
}

// create refuses a file that has got content meanwhile, because the store has not read it.
func (p *postponed) create() error {
	if p.log != nil {
		return nil
	}
	hasContent := false
	l, err := openWithFolder(p.name, p.header, func([]byte, bool) error {
		hasContent = true
		return nil
	})
	if err != nil {
		return err
	}
	if hasContent {
		_ = l.Close() // nothing was written
		return explain(p.name, ErrReplaced)
	}
	p.log = l
	return nil
}

func (p *postponed) Append(pages iter.Seq[[]byte]) error {
	if err := p.create(); err != nil {
		return err
	}
	return p.log.Append(pages)
}

func (p *postponed) Replace(pages iter.Seq[[]byte]) error {
	if err := p.create(); err != nil {
		return err
	}
	return p.log.Replace(pages)
}

func (p *postponed) Reserve(bytes int64) {
	if p.log != nil {
		p.log.Reserve(bytes)
	}
}

func (p *postponed) Size() int64 {
	if p.log == nil {
		return 0
	}
	return p.log.Size()
}

func (p *postponed) Close() error {
	if p.log == nil {
		return nil
	}
	return p.log.Close()
}
