package archtest

import (
	"slices"
	"strings"
)

// layer is a group of packages. They may import each other, and the packages of all layers below.
type layer struct {
	name string
	// packages has folders. "transport/..." also covers all folders below it. The longest pattern decides.
	packages []string
	// on has the names of the layers directly below. They come earlier in the list.
	on []string
	// isProgram is true if no service imports these packages, so that it does not matter which modules they link.
	isProgram bool
}

const librariesLayer = "libraries"

// layers begins at the bottom. Two layers of which neither stands on the other know nothing of each other.
var layers = []layer{
	{name: "basics", packages: []string{"eventstream", "schema", "internal/basics/..."}},
	{name: "system", on: []string{"basics"}, packages: []string{"discovery", "internal/system/..."}},
	{name: "data", on: []string{"basics"}, packages: []string{"wire/...", "state/...", "gen/hearsay/v1", "internal/data/..."}},
	{name: "generator", on: []string{"data", "system"}, isProgram: true, packages: []string{
		"internal/codegen/...", "cmd/hearsay-gen", "cmd/protoc-gen-hearsay",
	}},
	{name: "protocol", on: []string{"data"}, packages: []string{"membership/...", "internal/protocol/..."}},
	{name: "transport interface", on: []string{"data"}, packages: []string{
		"transport", "transport/multi", "transport/internal/spare",
	}},
	{name: "memory transport", on: []string{"transport interface"}, packages: []string{"transport/memory"}},
	{name: "network transports", on: []string{"transport interface", "system"}, packages: []string{"transport/..."}},
	{name: "node", on: []string{"protocol", "transport interface", "system"}, packages: []string{".", "gossiper", "internal/node/..."}},
	{name: librariesLayer, on: []string{"node"}, packages: []string{
		"clusterstate/...", "placement/...", "quorum/...", "topic/...", "gen/hearsay/...", "hearsayproto",
		"internal/operate/livepage/frame", // the browser's simulator shares it
	}},
	{name: "configuration", on: []string{"node", "network transports", "memory transport"}, packages: []string{
		"config", "internal/config",
	}},
	{name: "simulator", on: []string{"node", "memory transport"}, packages: []string{"internal/sim/..."}},
	{name: "operation", on: []string{"libraries"}, packages: []string{"admin", "status", "internal/operate/..."}},
	{name: "daemon", on: []string{"operation", "configuration"}, packages: []string{
		"internal/agent/daemon", "internal/agent/adminaddr", "internal/agent/settings", "internal/agent/wording",
	}},
	{name: "app", on: []string{"daemon"}, packages: []string{"app/..."}},
	{name: "agent", on: []string{"daemon"}, isProgram: true, packages: []string{"internal/agent/..."}},
	{name: "command", on: []string{"agent", "simulator"}, isProgram: true, packages: []string{"cmd/hearsay/..."}},
	{name: "browser", on: []string{"libraries", "simulator"}, packages: []string{"internal/operate/livepage/simulation/..."}},

	// The tests of every package can import this layer, because it imports none of them.
	{name: "test basics", packages: []string{"internal/test/..."}},
	{name: "test support", on: []string{"test basics", "libraries", "simulator"}, packages: []string{
		"sim", "gen/mocks/...", "clusterstate/clusterstatetest", "clusterstate/lawtest", "placement/placementtest",
		"placement/sharded/shardedtest", "state/replica/replicatest", "transport/transporttest", "wire/wiretest",
		"internal/test/synthetic", "internal/test/testproto", "internal/test/testpb/...", "internal/test/compat/samples", "internal/test/compat/internal/gen/...",
	}},
	{name: "simulated app", on: []string{"test support", "app"}, packages: []string{"app/apptest"}},
	{name: "examples and tools", on: []string{"simulated app"}, isProgram: true, packages: []string{
		"docs/...", "examples/...", "internal/tools/...",
	}},
}

// Layers checks that each package is in a layer, and imports nothing from above or beside it. Tests may. It also keeps
// the libraries out of the inside of their node.
func Layers(m *Pass) {
	for _, p := range m.Packages {
		if _, ok := layerOf(p.Dir); !ok {
			m.reportWhole(p.Dir, "the package is in no layer: add it to one in internal/test/archtest/layers.go")
		}
	}
	for _, f := range m.files(isProgram) {
		from, ok := layerOf(f.Dir)
		if !ok {
			continue
		}
		for _, i := range f.imports {
			folder, isOwn := own(i.path)
			if to, ok := layerOf(folder); isOwn && ok && !from.mayImport(to) {
				m.report(f, i, "%s may not import %s: the layer %q does not stand on %q", f.Dir, i.path, from.name, to.name)
			}
			if from.name == librariesLayer && i.path == ModulePath+"/internal/node/nodecore" {
				m.report(f, i, "%s may not import %s: a library reaches its node through package nodeapi", f.Dir, i.path)
			}
		}
	}
}

func layerOf(dir string) (found layer, ok bool) {
	longest := ""
	for _, l := range layers {
		for _, pattern := range l.packages {
			if pattern == dir {
				return l, true
			}
			if matches(pattern, dir) && len(pattern) > len(longest) {
				found, longest = l, pattern
			}
		}
	}
	return found, longest != ""
}

// mayImport reports whether other is this layer, or lies below it.
func (l layer) mayImport(other layer) bool {
	return l.name == other.name || slices.ContainsFunc(layers, func(below layer) bool {
		return slices.Contains(l.on, below.name) && below.mayImport(other)
	})
}

// Examples checks that users can copy the examples. Only their tests import package processes.
func Examples(m *Pass) {
	for _, f := range m.files(isProgram) {
		if !matches("examples/...", f.Dir) || f.Dir == "examples/internal/processes" {
			continue
		}
		for _, i := range f.imports {
			if matches(ModulePath+"/internal/...", i.path) {
				m.report(f, i, "%s may not import %s: users cannot", f.Dir, i.path)
			}
		}
	}
}

// matches reports whether name equals pattern. If pattern ends in "/...", names below it match, too.
func matches(pattern, name string) bool {
	root, isTree := strings.CutSuffix(pattern, "/...")
	return name == root || isTree && strings.HasPrefix(name, root+"/")
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, name) })
}
