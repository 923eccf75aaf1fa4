package publishing

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/wording"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// refuseToDrop returns an error if the content of another node's file has changes. That node may be this one under a new host name.
// Renewals do not count, because a check without one does not pass.
func (c content) refuseToDrop(path string) error {
	changes := c.Published.differences(c.Configured)
	if c.Health != hearsay.HealthUnreported || len(c.ServiceHealth) > 0 {
		changes = slices.Insert(changes, 0, "reported health")
	}
	if len(changes) == 0 {
		return nil
	}
	what := fmt.Sprintf("the changes (%.200s)", strings.Join(changes, ", "))
	return wording.FileOfOtherNode{Path: path, Content: what, Cluster: c.Cluster, NodeID: c.NodeID}
}

// foreignFile is the file of another node that has no changes, as on a cloned host. The zero value stands for none.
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
