package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/hearsay-gossip/hearsay/internal/codegen"
)

// enterProject changes to a new folder with the code of request in gen.
func enterProject(t *testing.T) {
	t.Chdir(t.TempDir())
	generate(t, request(""), "gen")
}

// generate runs the plugin, and writes its files as protoc does.
func generate(t *testing.T, request *pluginpb.CodeGeneratorRequest, out string) {
	var files []codegen.File
	for _, file := range ask(t, request).GetFile() {
		files = append(files, codegen.File{Path: file.GetName(), Content: []byte(file.GetContent())})
	}
	if err := codegen.Write(out, files); err != nil {
		t.Fatal(err)
	}
}

func TestBreakingChangesAreReported(t *testing.T) {
	enterProject(t)
	for _, test := range []struct {
		parameter, want string
		isRefused       bool
	}{
		{"", "changes its number", true},
		{"accept=app.v1.Event.at", "", false},
		{"baseline=gen", "breaking change: field app.v1.Event.at changes its number", true},
		{"baseline=gen", "add the option accept=app.v1.Event.at\n", true},
		{"baseline=gen,paths=source_relative", "changes its number", true},
		{"baseline=gen,accept=app.v1.Event.at,accept=other.v1", "", false},
	} {
		changed := request(test.parameter)
		changed.ProtoFile[1].MessageType[0].Field[0].Number = proto.Int32(2)
		var stderr strings.Builder
		response := answer(changed, &stderr)
		if (response.Error != nil) != test.isRefused || (len(response.File) == 0) != test.isRefused {
			t.Errorf("%s: %d files, and the error %q", test.parameter, len(response.File), response.GetError())
		}
		if !strings.Contains(stderr.String(), test.want) || test.want == "" && stderr.Len() > 0 {
			t.Errorf("%s: want %q, got %q", test.parameter, test.want, &stderr)
		}
	}
}

func TestEarlierCodeIsFoundWithoutAnOption(t *testing.T) {
	for name, test := range map[string]struct{ module, runsIn, out, parameter string }{
		"at the root":        {"app", "app", "app/gen", "paths=source_relative"},
		"beside the output":  {"app", "app/proto", "app/gen", "paths=source_relative"},
		"above the module":   {"app", ".", "app/gen", "paths=source_relative"},
		"by the import path": {"app", "app/proto", "app", "module=example.test/app"},
		"in no module":       {"elsewhere", "app", "app/gen", "paths=source_relative"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for _, dir := range []string{test.module, test.runsIn} {
				if err := os.MkdirAll(filepath.Join(root, dir), 0o777); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.WriteFile(filepath.Join(root, test.module, "go.mod"), []byte("module example.test/app\n"), 0o666); err != nil {
				t.Fatal(err)
			}
			t.Chdir(filepath.Join(root, test.runsIn))
			r := request(test.parameter)
			r.ProtoFile[1].Options.GoPackage = proto.String("example.test/app/gen/app/v1")
			generate(t, r, filepath.Join(root, test.out))
			if response := ask(t, r); response.Error != nil {
				t.Errorf("without a change: %s", response.GetError())
			}
			r.ProtoFile[1].MessageType[0].Field[0].Number = proto.Int32(2)
			if response := ask(t, r); !strings.Contains(response.GetError(), "breaking changes") || len(response.File) > 0 {
				t.Errorf("%d files, and the error %q", len(response.File), response.GetError())
			}
		})
	}
}

func TestLaterEditionIsRefusedWithAWayOut(t *testing.T) {
	later := request("")
	later.ProtoFile[1].Syntax, later.ProtoFile[1].Edition = proto.String("editions"), descriptorpb.Edition_EDITION_2024.Enum()
	if message := ask(t, later).GetError(); !strings.Contains(message, `edition "2024" is not supported: move the file`) {
		t.Errorf("the error is %q", message)
	}
}
