package main

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hearsay-gossip/hearsay/internal/codegen"
)

// enterProject changes to a new folder with the code of request in gen.
func enterProject(t *testing.T) {
	t.Chdir(t.TempDir())
	var files []codegen.File
	for _, file := range ask(t, request("")).GetFile() {
		files = append(files, codegen.File{Path: file.GetName(), Content: []byte(file.GetContent())})
	}
	if err := codegen.Write("gen", files); err != nil {
		t.Fatal(err)
	}
}

func TestBreakingChangesAreReported(t *testing.T) {
	enterProject(t)
	for _, test := range []struct {
		parameter, want string
		isRefused       bool
	}{
		{"", "", false},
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
