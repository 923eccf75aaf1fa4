package program

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/testenv"
)

func TestParseSplitsWords(t *testing.T) {
	for text, want := range map[string][]string{
		" a  b\tc\n":               {"a", "b", "c"},
		`"/my dir/a" '' x"y z"'"'`: {"/my dir/a", "", `xy z"`},
		`sh -c 'echo $A | b\n'`:    {"sh", "-c", `echo $A | b\n`},
		"a --b=c,d e#~ {f} é\xff":  {"a", "--b=c,d", "e#~", "{f}", "é\xff"},
	} {
		if p, err := Parse(text, ""); err != nil || !slices.Equal(p.words, want) {
			t.Errorf("%q: %q, %v", text, p.words, err)
		}
	}
}

func TestParseRefusesSyntaxOfShell(t *testing.T) {
	refusals := map[string]string{"": "empty", `"" a`: "empty", "a 'b": "is not closed", "A=1 b": "write env", "a '\x00'": "zero byte"}
	for _, text := range []string{"a | b", "a;b", "a &", "a >b", "a <b", "a $B", "a `b`", "(a)", "a *", "~/a", "a # b", "a\nb"} {
		refusals[text] = "sh -c"
	}
	if runtime.GOOS != "windows" {
		refusals[`my\ dir/a`], refusals[`a "b\"c\""`] = "in quotes", "single quotes"
	}
	for text, want := range refusals {
		if _, err := Parse(text, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestCheckNamesCause(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.NotApplicable(t, "Windows has no mode for executable files")
	}
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"good": 0o700, "plain": 0o600} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, mode); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{"./good": "", "./plain": "chmod +x", "./gone": "does not exist", "good": "such as ./good", "'" + dir + "'": "is a directory"} {
		p, err := Parse(text, dir)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestDataSetsNoOtherVariable(t *testing.T) {
	got := environment([]string{"PATH=/bin", "HEARSAY_NODE_ID=a", "HEARSAY_ADMIN=other", "HEARSAY_RUN_EVENT=old"}, Config{Node: "a", Admin: "unix:///s"},
		map[Variable]string{"PATH": "x\x00LD_PRELOAD=y", "LONG": "x" + strings.Repeat("é", maxValueBytes)})
	want := []string{"PATH=/bin", "HEARSAY_ADMIN=unix:///s", "HEARSAY_RUN_NODE=a",
		"HEARSAY_RUN_LONG=x" + strings.Repeat("é", maxValueBytes/2-1), "HEARSAY_RUN_PATH=x\uFFFDLD_PRELOAD=y"}
	if !slices.Equal(got, want) {
		t.Errorf("%.60q", got)
	}
}

func TestURLIsNoProgram(t *testing.T) {
	for _, text := range []string{"postgres://u:SECRET@h/x", "'redis://:SECRET@h'", "jdbc:my+sql://h?password=SECRET", "u:SECRET@h/x"} {
		if _, err := Parse(text, ""); err == nil || !strings.Contains(err.Error(), "is a URL") || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, text := range []string{"psql postgres://u:p@h", "./a:b@c", "C:/a@b"} {
		if _, err := Parse(text, ""); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}
