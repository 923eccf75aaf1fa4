package smallfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/basics/textfile"
)

// patience is how long a pipe or a terminal may be silent.
const patience = 10 * time.Second

// Read returns the content of a file of at most limit bytes. It refuses a larger file and a folder
// without reading them, and a pipe to which no program writes. An error is an *fs.PathError.
func Read(name string, limit int) ([]byte, error) {
	file, err := Open(name)
	if err != nil {
		return nil, err
	}
	content, err := read(file, limit)
	if err = errors.Join(err, file.Close()); err == nil {
		return content, nil
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	return nil, &fs.PathError{Op: "read", Path: name, Err: err}
}

// ReadText is Read for a file that people write. It returns the result of textfile.Decode.
func ReadText(name string, limit int) ([]byte, error) {
	content, err := Read(name, limit)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return text, &fs.PathError{Op: "read", Path: name, Err: err}
	}
	return text, nil
}

// folderError is syscall.EISDIR with a text for users.
type folderError struct{}

func (folderError) Error() string { return "it is a directory, not a file" }
func (folderError) Unwrap() error { return syscall.EISDIR }

func read(file *os.File, limit int) ([]byte, error) {
	found, err := file.Stat()
	switch {
	case err != nil:
		return nil, err
	case found.IsDir():
		return nil, folderError{}
	case found.Size() > int64(limit):
		return nil, tooLarge(limit)
	}
	_ = file.SetReadDeadline(time.Now().Add(patience)) // files on a disk have no deadline, and need none
	content, err := io.ReadAll(io.LimitReader(file, int64(limit)+1))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("it is a pipe or a terminal, and did not reach end of file within %v", patience)
	case err != nil:
		return nil, err
	case len(content) > limit:
		return nil, tooLarge(limit)
	case len(content) == 0 && found.Mode()&fs.ModeNamedPipe != 0:
		return nil, errors.New("it is a pipe, and no program writes to it")
	}
	return content, nil
}

func tooLarge(limit int) error {
	number, unit := limit, "bytes"
	if limit%(1<<20) == 0 {
		number, unit = limit>>20, "MiB"
	} else if limit%(1<<10) == 0 {
		number, unit = limit>>10, "KiB"
	}
	return fmt.Errorf("it is larger than %d %s: check the name", number, unit)
}
