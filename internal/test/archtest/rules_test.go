package archtest

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// module parses a module. The keys of sources are file names.
func module(t *testing.T, sources map[string]string) *Module {
	t.Helper()
	files := make(fstest.MapFS)
	for name, source := range sources {
		files[name] = &fstest.MapFile{Data: []byte(source)}
	}
	m, err := Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// raftUser is a file without a problem, through which a case can link another module.
const raftUser = "// Package quorum votes.\npackage quorum\nimport _ \"go.etcd.io/raft/v3\""

func TestEveryRuleCanFail(t *testing.T) {
	covered := make(map[string]bool)
	for _, test := range cases {
		bad := module(t, map[string]string{test.file: test.bad, "quorum/raft.go": raftUser})
		t.Run(test.name, func(t *testing.T) {
			problems := bad.Problems(test.check)
			if len(problems) != 1 || !strings.Contains(problems[0].String(), test.want) {
				t.Fatalf("found %v, want one problem with %q", problems, test.want)
			}
			if test.good == "" {
				return
			}
			if problems := module(t, map[string]string{test.file: test.good}).Problems(test.check); len(problems) != 0 {
				t.Errorf("found %v in a module without a problem", problems)
			}
		})
		for _, rule := range slices.Concat(Rules, RulesForTests) {
			if slices.ContainsFunc(bad.Problems(rule.Check), func(p Problem) bool { return strings.Contains(p.String(), test.want) }) {
				covered[rule.Name] = true
			}
		}
	}
	for _, rule := range slices.Concat(Rules, RulesForTests) {
		if !covered[rule.Name] {
			t.Errorf("no case shows that the rule %q can fail", rule.Name)
		}
	}
}

func TestLoadSkipsFilesThatTheGoCommandIgnores(t *testing.T) {
	m := module(t, map[string]string{
		"a/a.go":               "package a",
		"a/testdata/broken.go": "not Go",
		"a/_old/old.go":        "not Go",
		"a/nested/go.mod":      "module nested",
		"a/nested/broken.go":   "not Go",
		".git/hook.go":         "not Go",
		"a/.#a.go":             "not Go",
		"a/notes.txt":          "not Go",
	})
	if len(m.Packages) != 1 || len(m.Packages[0].Files) != 1 || m.Packages[0].Dir != "a" {
		t.Errorf("found %v", m.Packages)
	}
}
