package archtest

import (
	"slices"
	"strings"
)

// dependency is another module, with the folders that may use it. ARCHITECTURE.md has the reasons.
type dependency struct {
	module string
	// importers may import it, and so may their tests.
	importers []string
	// linkers may import a package that contains it. The layers of programs always may.
	linkers []string
	// isLinkedAnywhere makes every package one of the linkers.
	isLinkedAnywhere bool
	// tests has further folders whose tests may import it.
	tests        []string
	isInAllTests bool
}

var (
	// daemons has the packages that start a node with its quorum.
	daemons = []string{"app/...", "internal/agent/daemon"}
	// withQuorum has the packages that link package quorum.
	withQuorum = append([]string{"placement/sharded/shardedtest"}, daemons...)
	// converters has the packages that show messages as JSON.
	converters = []string{
		"admin", "internal/node/typedstate", "internal/operate/inventory", "internal/operate/livepage", "internal/operate/topics",
		"internal/operate/typedmaps",
	}
	// configured has the packages that read a configuration, and so link YAML and all transports.
	configured = append([]string{"config", "internal/config", "internal/agent/settings", "internal/agent/wording"}, daemons...)
)

var dependencies = []dependency{
	{module: "github.com/quic-go/quic-go", importers: []string{"transport/quic"},
		linkers: configured, tests: []string{"transport/quic/...", "internal/test/nettest/..."}},
	{module: "golang.org/x/net", importers: []string{"transport/quic", "internal/agent/dns"}, linkers: configured},
	{module: "golang.org/x/sys", isInAllTests: true, linkers: append([]string{"transport/udp"}, configured...), importers: []string{
		"transport/internal/icmp", "transport/internal/mmsg", "transport/internal/sockaddr", "transport/quic", "transport/udp/internal/socket",
		"placement/sharded/diskstore", "internal/agent/...", "cmd/hearsay", "internal/test/process",
	}},
	{module: "golang.org/x/text", importers: []string{"internal/basics/textfile"}, isLinkedAnywhere: true, isInAllTests: true},
	{module: "go.yaml.in/yaml/v4", importers: []string{"internal/config", "internal/test/openapi"}, linkers: configured,
		tests: []string{"admin", "internal/test/nettest/hosts"}},
	{module: "go.etcd.io/raft/v3", importers: []string{"quorum", "quorum/internal/raftlog"}, linkers: withQuorum,
		tests: []string{"hearsayproto"}},
	{module: "go.etcd.io/bbolt", importers: []string{"placement/sharded/diskstore"}, linkers: []string{"app/..."}},
	{module: "google.golang.org/protobuf", isInAllTests: true, linkers: slices.Concat([]string{"state/replica/replicatest"}, converters, withQuorum), importers: []string{
		"wire/internal/descriptor", "wire/wirejson", "wire/wiretest", "clusterstate/lawtest", "quorum", "quorum/internal/raftlog",
		"internal/data/protoset", "internal/data/messagejson", "internal/codegen", "internal/agent/messages", "cmd/...",
		"internal/test/testproto", "internal/test/compat/samples", "hearsayproto", "internal/test/testpb/...",
		"internal/tools/protocgengo",
	}},
	{module: "github.com/bufbuild/protocompile", importers: []string{
		"internal/codegen/...", "internal/agent/messages", "internal/test/testproto", "internal/tools/protocgengo",
	}},
	{module: "github.com/dave/jennifer", importers: []string{"internal/codegen/..."}},
	{module: "golang.org/x/mod", importers: []string{"internal/codegen", "internal/tools/..."}, isInAllTests: true},
	{module: "golang.org/x/tools", importers: []string{"internal/tools/..."}, tests: []string{"internal/codegen/..."}},
	{module: "github.com/miekg/dns", importers: []string{"internal/agent/dns"}, tests: []string{"cmd/hearsay"}},
	{module: "github.com/spf13/cobra", importers: []string{"cmd/hearsay/..."}},
	{module: "github.com/spf13/pflag", importers: []string{"cmd/hearsay/..."}},
	{module: "github.com/KimMachineGun/automemlimit", importers: []string{"cmd/hearsay"}},
	{module: "github.com/anishathalye/porcupine", importers: []string{"placement/sharded/shardedtest"}},
	{module: "github.com/golang/mock", importers: []string{"gen/mocks/..."}, isInAllTests: true},
	{module: "pgregory.net/rapid", importers: []string{"internal/test/testenv/property"}, isInAllTests: true},
	{module: "github.com/rogpeppe/go-internal", tests: []string{"cmd/hearsay"}},
}

func (d dependency) has(i imported) bool { return matches(d.module+"/...", i.path) }

func (d dependency) mayBeImportedBy(f *File) bool {
	if f.Test && (d.isInAllTests || matchesAny(d.tests, f.Dir)) {
		return true
	}
	return matchesAny(d.importers, f.Dir)
}

func (d dependency) mayBeLinkedBy(dir string) bool {
	l, _ := layerOf(dir)
	if d.isLinkedAnywhere {
		return true
	}
	return l.isProgram || matchesAny(d.importers, dir) || matchesAny(d.linkers, dir)
}

// Dependencies checks the imports of other modules, in programs and tests.
func Dependencies(m *Pass) {
	for _, f := range m.files(func(*File) bool { return true }) {
		for _, i := range f.imports {
			if _, isOwn := own(i.path); isOwn || standard(i.path) {
				continue
			}
			if !slices.ContainsFunc(dependencies, func(d dependency) bool { return d.has(i) && d.mayBeImportedBy(f) }) {
				m.report(f, i, "%s may not import %s: only the folders in internal/test/archtest/dependencies.go may", f.Dir, i.path)
			}
		}
	}
}

// Links checks that no package gets another module through a package of this one. It reports the first such import of a chain.
func Links(m *Pass) {
	files := m.files(isProgram)
	for _, d := range dependencies {
		var carriers []string // the folders that contain the module
		for _, f := range files {
			if slices.ContainsFunc(f.imports, d.has) && !slices.Contains(carriers, f.Dir) {
				carriers = append(carriers, f.Dir)
			}
		}
		for next := 0; next < len(carriers); next++ {
			for _, f := range files {
				i, ok := f.importOf(carriers[next])
				if ok && !d.mayBeLinkedBy(f.Dir) {
					m.report(f, i, "%s may not import %s: its users would link %s", f.Dir, i.path, d.module)
				} else if ok && !slices.Contains(carriers, f.Dir) {
					carriers = append(carriers, f.Dir)
				}
			}
		}
	}
}

// TestImports checks the two limits for the packages of this module that a test imports.
func TestImports(m *Pass) {
	for _, f := range m.files(func(f *File) bool { return f.Test }) {
		mayGenerate := matches("internal/codegen/...", f.Dir) || strings.HasPrefix(f.Dir, "cmd/")
		for _, i := range f.imports {
			if matches(ModulePath+"/gen/mocks/...", i.path) && !f.External {
				m.report(f, i, "mocks import the package that they replace: only external test packages may import them")
			}
			if matches(ModulePath+"/internal/codegen/...", i.path) && !mayGenerate {
				m.report(f, i, "only tests of the generator may import %s", i.path)
			}
		}
	}
}
