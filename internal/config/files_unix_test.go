//go:build unix

package config

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestMountedConfigMap(t *testing.T) {
	enterDirectory(t, map[string]string{"..1/a.yaml": "node_id: a\ndata_dir: data", "available/b.yaml": "zone: z"})
	if err := errors.Join(os.Symlink("..1", "..data"), os.Symlink("..data/a.yaml", "a.yaml"), os.Symlink("available/b.yaml", "b.yaml")); err != nil {
		t.Fatal(err)
	}
	if s, err := Load(".", nil, nil); err != nil || len(s.Warnings) > 0 || s.Node.DataDir != "data" || s.Node.Zone != "z" {
		t.Fatal(s, err)
	}
	if err := os.Remove("..data"); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(".", nil, nil); err == nil || !strings.Contains(err.Error(), "a.yaml: links to a file that does not exist") {
		t.Error(err)
	}
}
