package smallfile

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
)

// Folder returns the texts below a folder. Each is the result of ReadText.
func Folder(name string, limit int) fs.FS { return folder{os.DirFS(name), name, limit} }

type folder struct {
	fs.FS
	name  string
	limit int
}

// Open opens a folder, or a file after reading its content.
func (f folder) Open(name string) (fs.File, error) {
	info, err := fs.Stat(f.FS, name)
	if err != nil || info.IsDir() {
		return f.FS.Open(name)
	}
	content, err := ReadText(filepath.Join(f.name, filepath.FromSlash(name)), f.limit)
	if err != nil {
		return nil, err
	}
	return &file{bytes.NewReader(content), info}, nil
}

type file struct {
	*bytes.Reader
	info fs.FileInfo
}

func (f *file) Stat() (fs.FileInfo, error) { return f.info, nil }
func (f *file) Close() error               { return nil }
