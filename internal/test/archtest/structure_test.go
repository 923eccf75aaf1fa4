package archtest

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

func thisModule(t *testing.T) *Module {
	t.Helper()
	m, err := Load(os.DirFS(root(t)))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// Each case adds a file to this module, because what an import links depends on the other packages.
func TestImportsThatMatterAreForbidden(t *testing.T) {
	const raft, quic, protobuf = "link go.etcd.io/raft", "link github.com/quic-go", "link google.golang.org/protobuf"
	imports := []struct{ from, to, want string }{
		{".", "wire/wirejson", protobuf},
		{".", "transport/tcp", `"network transports"`},
		{".", "internal/operate/httpserver", `"operation"`},
		{"membership", "internal/data/protoset", protobuf},
		{"membership", "internal/system/smallfile", `"system"`},
		{"membership", "transport", `"transport interface"`},
		{"transport/udp", "membership", `"protocol"`},
		{"transport/tcp", "transport/quic", quic},
		{"transport/tcp", "transport/udp", "link golang.org/x/sys"},
		{"transport/internal/mesh", "transport/quic", quic},
		{"admin", "internal/agent/proc", `"agent"`},
		{"admin", "quorum", raft},
		{"admin", "config", `"configuration"`},
		{"internal/operate/lending", "quorum", raft},
		{"placement", "quorum", raft},
		{"sim", "quorum", raft},
		{"status", "placement/sharded/diskstore", "link go.etcd.io/bbolt"},
		{"clusterstate", "wire/wirejson", protobuf},
		{"topic", "hearsayproto", protobuf},
		{"placement/sharded", "hearsayproto", protobuf},
		{"topic", "sim", `"test support"`},
		{"internal/sim", "transport/tcp", `"network transports"`},
		{"cmd/hearsay", "internal/codegen", `"generator"`},
		{"cmd/hearsay", "internal/test/testenv", `"test basics"`},
		{"cmd/hearsay-gen", ".", `"node"`},
		{"internal/test/testenv", "wire", `"data"`},
	}
	m := thisModule(t)
	fileOf := func(i int) string { return path.Join(imports[i].from, fmt.Sprintf("added%d.go", i)) }
	for i, c := range imports {
		if err := m.parse(fileOf(i), fmt.Appendf(nil, "package x\nimport _ %q", path.Join(ModulePath, c.to))); err != nil {
			t.Fatal(err)
		}
	}
	problems := slices.Concat(m.Problems(Layers), m.Problems(Links))
	for i, c := range imports {
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.File == fileOf(i) && strings.Contains(p.Message, c.want) }) {
			t.Errorf("%s imports %s: want a problem with %s", c.from, c.to, c.want)
		}
	}
}

func TestClocksAreForbiddenWithoutAReason(t *testing.T) {
	for _, dir := range []string{
		"clusterstate", "clusterstate/internal/ledger", "internal/protocol/records", "placement",
		"quorum", "topic", "internal/sim", "internal/system/logfile", "a/new/package",
	} {
		for _, function := range []string{"time.Now", "time.Sleep", "context.WithTimeout"} {
			m := module(t, map[string]string{dir + "/x.go": `package x; import ("context"; "time"); var f = ` + function})
			if problems := m.Problems(Clocks); len(problems) != 1 {
				t.Errorf("%s in %s: found %v, want one problem", function, dir, problems)
			}
		}
	}
}

func TestLayersStandOnlyOnEarlierOnes(t *testing.T) {
	var earlier []string
	for _, l := range layers {
		for _, below := range l.on {
			if !slices.Contains(earlier, below) {
				t.Errorf("%q stands on %q, which is no earlier layer", l.name, below)
			}
		}
		earlier = append(earlier, l.name)
	}
}

// A permission that nothing uses leaves its table, so that the next use needs a reason again.
func TestTablesHaveNoUnusedPermissions(t *testing.T) {
	m := thisModule(t)
	programsIn := func(pattern string) []*File {
		return m.files(func(f *File) bool { return isProgram(f) && f.isIn(pattern) })
	}
	for _, d := range dependencies {
		for _, pattern := range d.importers {
			if !slices.ContainsFunc(programsIn(pattern), func(f *File) bool { return slices.ContainsFunc(f.imports, d.has) }) {
				t.Errorf("%s does not import %s: remove it from dependencies.go", pattern, d.module)
			}
		}
	}
	usesClock := func(f *File) bool { return len(m.Problems(func(m *Pass) { reportClocks(m, f) })) > 0 }
	for _, users := range clockUsers {
		for _, pattern := range users.patterns {
			if !slices.ContainsFunc(programsIn(pattern), usesClock) {
				t.Errorf("%s may use the clock because %s, but does not: remove it from clocks.go", pattern, users.because)
			}
		}
	}
}
