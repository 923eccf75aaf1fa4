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
		if err := loadStrictly(file); err != nil {
			t.Errorf("%s: %v", block.Position, err)
		}
	}
}

func TestConfigurationFilesLoad(t *testing.T) {
	for _, pattern := range []string{"../deploy/config/*.yaml", "../examples/*/*.yaml"} {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%s: no files, %v", pattern, err)
		}
		for _, file := range files {
			if err := loadStrictly(file); err != nil {
				t.Error(err)
			}
		}
	}
}

// loadStrictly returns the error or the first warning of a configuration. Either fails -check -strict.
func loadStrictly(file string) error {
	s, _, err := settings.Load(file, nil, nil)
	if err == nil && len(s.Warnings) > 0 {
		return s.Warnings[0]
	}
	return err
}
