package settings

import (
	"os"
	"path/filepath"
	"testing"
)

// parseAgent is Load for the content of a file.
func parseAgent(t *testing.T, source []byte, environ, flags []string) (*Agent, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.yaml")
	if err := os.WriteFile(path, source, 0o600); err != nil {
		t.Fatal(err)
	}
	_, a, err := Load(path, environ, flags)
	return a, err
}
