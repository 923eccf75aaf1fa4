package compat

import (
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// clusterName is the cluster in all records.
const clusterName = "released"

// release is the commit of a release, and the name of its folder in testdata.
type release string

// previous is the last release. RELEASED in .ci/common names it too.
const previous release = "42c61fe9"

// networks are the transports. The previous release has a configuration file for each, with its name.
var networks = []string{"udp", "quic", "tcp"}

// path returns the name of a record.
func (r release) path(elements ...string) string {
	return path.Join("testdata", string(r), path.Join(elements...))
}

// has reports whether a release has a record. Each one has those of the files that it could write.
func (r release) has(elements ...string) bool {
	_, err := os.Stat(r.path(elements...))
	return err == nil
}

// releasesWith returns the releases that have a record.
func releasesWith(t *testing.T, record ...string) (list []release) {
	t.Helper()
	if !previous.has(record...) {
		t.Fatalf("%s is missing", previous.path(record...))
	}
	folders, err := filepath.Glob(release("*").path(filesFolder))
	must(t, err)
	for _, folder := range folders {
		if r := release(filepath.Base(filepath.Dir(folder))); r.has(record...) {
			list = append(list, r)
		}
	}
	return list
}

// eachReleaseWith runs a subtest in a bubble for each release that has a record.
func eachReleaseWith(t *testing.T, record string, test func(*testing.T, release)) {
	for _, r := range releasesWith(t, record) {
		t.Run(string(r), func(t *testing.T) {
			testenv.Virtual(t, func(t *testing.T) { test(t, r) })
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, file string) []byte {
	t.Helper()
	content, err := os.ReadFile(file)
	must(t, err)
	return content
}

func readJSON(t *testing.T, file string, document any) {
	t.Helper()
	must(t, json.Unmarshal(readFile(t, file), document))
}

func writeJSON(t *testing.T, file string, document any) {
	t.Helper()
	content, err := json.MarshalIndent(document, "", "  ")
	must(t, err)
	must(t, os.WriteFile(file, append(content, '\n'), 0o666))
}
