package main

// This file writes the temporary module, and builds its program. The module has the requirements of this one. Each subject
// has two folders in it: one with hearsay's code, and one with that of protobuf-go and vtprotobuf, which share their types.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"text/template"
)

const (
	hearsayModule = "github.com/hearsay-gossip/hearsay"
	compareModule = hearsayModule + "/internal/tools/compare"
	// The path lets the module import this one's packages, which are internal.
	generatedModule = compareModule + "/codec/generated"
)

var programText = template.Must(template.New("").Parse(`package main

import (
	"` + compareModule + `/codec/turns"
{{range .}}
	ours{{.Name}} "{{.HearsayPackage}}"
	theirs{{.Name}} "{{.GooglePackage}}"
{{- end}}
)

func main() {
	turns.Main({{range .}}
		turns.{{.Name}}[ours{{.Name}}.{{.Message}}, theirs{{.Name}}.{{.Message}}],
	{{- end}}
	)
}
`))

// The folders and the import paths of a subject's code.
func (s subject) hearsayFolder() string  { return "hearsay/" + strings.ToLower(s.Name) }
func (s subject) googleFolder() string   { return "google/" + strings.ToLower(s.Name) }
func (s subject) HearsayPackage() string { return packageOf(s.hearsayFolder(), s.file) }
func (s subject) GooglePackage() string  { return packageOf(s.googleFolder(), s.file) }

// packageOf returns the import path of the code of a schema file.
func packageOf(folder, file string) string { return path.Join(generatedModule, folder, path.Dir(file)) }

// build writes the module into a folder, and returns the path of its program. It must run in the folder of this module.
func build(ctx context.Context, folder, checkout string) (string, error) {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return "", err
	}
	if err := writeModuleFiles(ctx, folder, checkout); err != nil {
		return "", err
	}
	if err := runGo(ctx, folder, "build", "-o", "bin/", hearsayModule+"/cmd/protoc-gen-hearsay",
		"google.golang.org/protobuf/cmd/protoc-gen-go", "github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto"); err != nil {
		return "", err
	}
	for _, s := range subjects {
		if err := generate(ctx, folder, filepath.Join(checkout, "schema"), s); err != nil {
			return "", fmt.Errorf("%s: %w", s.file, err)
		}
	}
	var text bytes.Buffer
	if err := programText.Execute(&text, subjects); err != nil {
		return "", err
	}
	if err := writeFile(filepath.Join(folder, "main.go"), text.Bytes()); err != nil {
		return "", err
	}
	// Subjects can share schema files, which protobuf-go refuses by default.
	const allowDuplicates = "-ldflags=-X google.golang.org/protobuf/reflect/protoregistry.conflictPolicy=ignore"
	program := filepath.Join(folder, "bin", "measure")
	return program, runGo(ctx, folder, "build", allowDuplicates, "-o", program, ".")
}

func writeModuleFiles(ctx context.Context, folder, checkout string) error {
	own, err := os.Getwd()
	if err != nil {
		return err
	}
	checkout, err = filepath.Abs(checkout)
	if err != nil {
		return err
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("%w: use make compare", err)
		}
		if err := writeFile(filepath.Join(folder, name), text); err != nil {
			return err
		}
	}
	return runGo(ctx, folder, "mod", "edit", "-module="+generatedModule, "-require="+compareModule+"@v0.0.0",
		"-replace="+compareModule+"="+own, "-replace="+hearsayModule+"="+checkout)
}

func runGo(ctx context.Context, folder string, arguments ...string) error {
	command := exec.CommandContext(ctx, "go", arguments...)
	command.Dir, command.Stderr = folder, os.Stderr
	command.Env = append(os.Environ(), "GOWORK=off")
	if err := command.Run(); err != nil {
		return fmt.Errorf("go %s: %w", arguments[0], err)
	}
	return nil
}

func writeFile(name string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o666)
}
