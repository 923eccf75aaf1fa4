package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// switchedOff returns the source of the mechanism's file without the mechanism. root is the folder of the module.
func (m *mechanism) switchedOff(root string) (string, error) {
	source, err := os.ReadFile(filepath.Join(root, m.file))
	if err != nil {
		return "", err
	}
	parts := strings.Split(string(source), "\n"+m.at)
	if len(parts) != 2 {
		return "", fmt.Errorf("%s has %d functions that begin with %q, want 1: correct internal/tools/mechanisms/table.go", m.file, len(parts)-1, m.at)
	}
	signature, body, _ := strings.Cut(parts[1], "{")
	return parts[0] + "\n" + m.at + signature + "{\n\t" + m.code + "\n" + body, nil
}

// writeOverlay writes files that switch off the mechanism into a folder, and returns the one for go test -overlay.
func (m *mechanism) writeOverlay(folder string) (string, error) {
	source, err := m.switchedOff(".")
	if err != nil {
		return "", err
	}
	changed, overlay := filepath.Join(folder, "changed.go"), filepath.Join(folder, "overlay.json")
	file, err := filepath.Abs(m.file)
	if err != nil {
		return "", err
	}
	content, err := json.Marshal(map[string]any{"Replace": map[string]string{file: changed}})
	if err != nil {
		return "", err
	}
	return overlay, errors.Join(os.WriteFile(changed, []byte(source), 0o600), os.WriteFile(overlay, content, 0o600))
}
