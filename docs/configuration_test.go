package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// foreignYAML matches the files of Kubernetes, Prometheus and buf.
var foreignYAML = regexp.MustCompile(`(?m)^(?:apiVersion|spec|containers|env|readinessProbe|scrape_configs|rule_files|version):`)

func TestConfigurationBlocksLoad(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.yaml")
	for _, block := range blocksIn(t, "yaml") {
		if foreignYAML.MatchString(block.Code) {
			continue
		}
		if err := os.WriteFile(file, []byte(block.Code), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := settings.Load(file, nil, nil); err != nil {
			t.Errorf("%s: %v", block.Position, err)
		}
	}
}
