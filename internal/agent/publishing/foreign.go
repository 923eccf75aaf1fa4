package publishing

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// foreignFile is a changes file that belongs to another node, as on a cloned host. The zero value stands for none.
type foreignFile struct {
	owner string
	// renamedTo is empty while the file has the place of the own one.
	renamedTo string
}

// setAside frees the place of the own file, if that is still necessary.
func (f *foreignFile) setAside(path string) error {
	if f.owner == "" || f.renamedTo != "" {
		return nil
	}
	switch name, err := safefile.SetAside(path, ".foreign"); {
	case errors.Is(err, fs.ErrNotExist):
		*f = foreignFile{}
	case err != nil:
		return err
	default:
		f.renamedTo = name
	}
	return nil
}

// findings has one finding while the renamed file exists.
func (f *foreignFile) findings() []hearsay.Finding {
	if _, err := os.Lstat(f.renamedTo); err != nil {
		return nil
	}
	return []hearsay.Finding{{
		Kind:    findingSetAside,
		Problem: fmt.Sprintf("has found the changes file of %s, as in a cloned image, and has started without it", f.owner),
		Remedy:  fmt.Sprintf("if the node ID and the cluster are right, remove %s, and run \"hearsay reload\"", f.renamedTo),
	}}
}
