package main

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/sim/fingerprint"
	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestTestsAreSortedByWhatChanged(t *testing.T) {
	one, other := result{Fingerprints: 2, Sum: 1}, result{Fingerprints: 2, Sum: 7}
	got := compare(
		results{"equal": one, "changed": one, "silenced": one, "old": one, "plain": {}, "broken": {}},
		results{"equal": one, "changed": other, "silenced": {}, "new": one, "plain": {}, "broken": {Failed: true}},
	)
	want := comparison{
		equalTests: 1, equalFingerprints: 2, different: []string{"changed", "silenced"},
		failed: []string{"broken"}, added: []string{"new"}, removed: []string{"old"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestWorkingTreeIsComparedWithACommit(t *testing.T) {
	testenv.Long(t)
	repository := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(repository, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	writeTest := func(sum int) {
		const source = `package a; import "testing"; func TestA(*testing.T) { println("%s%016x") }`
		write("a_test.go", fmt.Sprintf(source, fingerprint.Prefix, sum))
	}
	write("go.mod", "module a\n")
	writeTest(1)
	for _, arguments := range []string{"init", "add .", "-c user.name=a -c user.email=a@example.com commit --no-gpg-sign -m a"} {
		if _, err := output(repository, "git", strings.Fields(arguments)...); err != nil {
			t.Fatal(err)
		}
	}
	base, err := openTree(repository, "HEAD", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for sum, want := range map[int]string{1: "1 simulated tests are equal", 2: "DIFFERS  TestA"} {
		writeTest(sum)
		var out strings.Builder
		err := compareTrees(&out, base, tree{root: repository}, []string{"."}, regexp.MustCompile(""))
		if !strings.Contains(out.String(), want) || (err == nil) != (sum == 1) {
			t.Errorf("with the fingerprint %d: got %v, and:\n%s", sum, err, &out)
		}
	}
}
