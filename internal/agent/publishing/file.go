package publishing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

const (
	// fileFormat tells the file from other JSON, such as a state file.
	fileFormat   = "hearsay-changes"
	fileVersion  = 1
	maxFileBytes = 64 << 20
	// lockSuffix ends the name of the lock file, which tells the file of a running agent from one in a cloned image.
	lockSuffix = ".lock"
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
	// ServiceHealth is the same for each service.
	ServiceHealth map[string]hearsay.Health `json:"service_health,omitempty"`
	Renewals      Renewals                  `json:"renewals,omitempty"`
}

// owner names the node to which the content belongs.
func (c content) owner() string { return fmt.Sprintf("node %q of cluster %q", c.NodeID, c.Cluster) }

// usedBy returns the error for a file that another running agent uses.
func usedBy(path, rival string) error {
	return fmt.Errorf("%s belongs to %s, which is running: give each agent its own -data-dir and -changes-file; "+
		"to rename that agent, stop it first", path, rival)
}

// read returns the content of a file, or fresh if there is none yet. It never changes the file.
func read(path string, fresh content) (content, error) {
	text, err := smallfile.Read(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return fresh, nil
	}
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
		return fresh, fmt.Errorf("%s is not a changes file: give another name, %s", path, remedy)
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
	return safefile.Replace(path, append(text, '\n'))
}
