package compat

import (
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

// clusterName is the cluster in all records.
const clusterName = "released"

// releasesVariable is the environment variable that limits the tests to a list of releases.
const releasesVariable = "COMPAT_RELEASES"

// release is the commit of a release, and the name of its folder in testdata.
type release string

// firstRelease has neither calls nor package sharded.
const firstRelease release = "a4d55d8"

// isEarly reports whether a release is one of the first two. They have no cluster state, changes file, durable shards,
// dense values or bridge from memberlist.
func (r release) isEarly() bool { return r == firstRelease || r == firstSharded }

// lastWithoutQuorum is release 0.3.
const lastWithoutQuorum release = "d4a7459"

// hasQuorum reports whether a release is 0.4 or later. These also have maps, the disk store, backups, topics, TCP and
// health for each service.
func (r release) hasQuorum() bool { return !r.isEarly() && r != lastWithoutQuorum }

// firstWithQuorum is release 0.4.
const firstWithQuorum release = "dc14fa6a"

// firstWithApp is release 0.5. It is the last one that cannot say which volumes it needs.
const firstWithApp release = "54470bdb"

// hasApp reports whether a release is 0.5 or later. These also have disk store 2, long leases, revocation lists, and a file of
// quarantines.
func (r release) hasApp() bool { return r.hasQuorum() && r != firstWithQuorum }

// networks returns the transports, each with a configuration file of its name.
func (r release) networks() []string {
	if r.hasQuorum() {
		return []string{"udp", "quic", "tcp"}
	}
	return []string{"udp", "quic"}
}

// path returns the name of a record.
func (r release) path(elements ...string) string {
	return path.Join("testdata", string(r), path.Join(elements...))
}

// releases returns the releases to check.
func releases(t *testing.T) (list []release) {
	t.Helper()
	for _, name := range strings.Fields(os.Getenv(releasesVariable)) {
		if _, err := os.Stat(release(name).path(messagesFile)); err != nil {
			t.Fatalf("%s is no recorded release: %v", name, err)
		}
		list = append(list, release(name))
	}
	if len(list) > 0 {
		return list
	}
	files, err := filepath.Glob(release("*").path(messagesFile))
	if err != nil || len(files) == 0 {
		t.Fatalf("testdata has no release: %v", err)
	}
	for _, file := range files {
		list = append(list, release(filepath.Base(filepath.Dir(file))))
	}
	return list
}

// eachRelease runs a subtest for each release.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	for _, r := range releases(t) {
		t.Run(string(r), func(t *testing.T) { test(t, r) })
	}
}

// eachReleaseWithQuorum runs a subtest in a bubble for each release since 0.4.
func eachReleaseWithQuorum(t *testing.T, test func(*testing.T, release)) {
	eachReleaseThat(t, release.hasQuorum, test)
}

// eachReleaseThat runs a subtest in a bubble for each release with a feature.
func eachReleaseThat(t *testing.T, hasFeature func(release) bool, test func(*testing.T, release)) {
	for _, r := range releases(t) {
		if hasFeature(r) {
			t.Run(string(r), func(t *testing.T) {
				testenv.Virtual(t, func(t *testing.T) { test(t, r) })
			})
		}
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
