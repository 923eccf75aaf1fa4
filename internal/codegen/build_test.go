package codegen

import (
	"strings"
	"testing"
	"testing/fstest"
)

// The files are in memory, because not every file system can hold them.
func TestFoldersMustDifferInMoreThanCase(t *testing.T) {
	for other, want := range map[string]string{
		"Common/v1": "Common/v1 and common/v1, which differ only in case",
		"Common/v2": "Common and common, which differ only in case",
		"common/v2": "",
	} {
		_, err := Generate(fstest.MapFS{
			"common/v1/a.proto": {Data: []byte(`syntax = "proto3"; package a; message A {}`)},
			other + "/b.proto":  {Data: []byte(`syntax = "proto3"; package b; message B {}`)},
		}, Options{BuildOptions: BuildOptions{Root: "example.test/app/gen"}})
		if (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", other, err, want)
		}
	}
}
