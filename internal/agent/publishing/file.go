package publishing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/smallfile"
)

const (
	// fileFormat tells the file from other JSON, such as a state file.
	fileFormat   = "hearsay-changes"
	fileVersion  = 1
	maxFileBytes = 64 << 20
)

// content is the content of the file.
type content struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	NodeID  string `json:"node_id"`
	// Published differs from Configured by the changes at run time.
	Configured values `json:"configured"`
	Published  values `json:"published"`
	// Health is what was reported, if that is degraded or unhealthy.
	Health hearsay.Health `json:"health,omitempty"`
}

// read returns the content of a file, or fresh if there is none yet. It never changes the file.
func read(path string, fresh content) (content, error) {
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(filepath.Dir(path)); err != nil {
			return fresh, fmt.Errorf("%w: create the folder", err)
		}
		return fresh, nil
	case err == nil && !info.Mode().IsRegular():
		return fresh, fmt.Errorf("%s is no regular file: give the name of a file, which the agent creates", path)
	}
	text, err := smallfile.Read(path, maxFileBytes)
	if err != nil {
		return fresh, fmt.Errorf("%w: let the agent's user read it, or give another file", err)
	}
	const remedy = "or move it away to start with the configuration alone"
	var c content
	switch err := json.Unmarshal(text, &c); {
	case c.Format == fileFormat && c.Version > fileVersion:
		return fresh, fmt.Errorf("%s has version %d of a newer agent, and this one reads up to %d: upgrade the agent, %s", path, c.Version, fileVersion, remedy)
	case err != nil:
		return fresh, fmt.Errorf("%s is damaged, or the file of another program (%w): repair it, %s", path, err, remedy)
	case c.Format != fileFormat || c.Version < 1:
		return fresh, fmt.Errorf("%s is no file of changes: give another name, %s", path, remedy)
	case c.Cluster != fresh.Cluster || c.NodeID != fresh.NodeID:
		return fresh, fmt.Errorf("%s belongs to node %q of cluster %q: give each node its own file, %s", path, c.NodeID, c.Cluster, remedy)
	}
	return c, nil
}

// write replaces a file. After a crash it has the old or the new content.
func write(path string, c content) error {
	text, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	if len(text) >= maxFileBytes {
		return fmt.Errorf("%s would have more than %d bytes", path, maxFileBytes)
	}
	return smallfile.Replace(path, append(text, '\n'))
}
