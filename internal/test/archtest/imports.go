package archtest

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// importRule lists the packages that a package may import besides the standard library.
// Tests may import more.
type importRule struct {
	// from is the folder of the package. "transport/..." also covers all folders below
	// it.
	from string
	// own contains folders of this module, and third import paths of other modules.
	// Both may end in "/...".
	own, third []string
	// because is the reason for the limit. Errors contain it.
	because string
}

const (
	protobuf = "google.golang.org/protobuf/..."
	raft     = "go.etcd.io/raft/v3/..."
	gen      = "gen/hearsay/v1"
)

// importRules defines the layers of the module. The most specific row applies to a
// package. Every package needs a row.
var importRules = []importRule{
	{from: "schema", because: "it only embeds the schema files"},
	{from: "wire",
		because: "every generated package of users imports it"},
	{from: "wire/...", own: []string{"wire", "wire/..."}, third: []string{protobuf},
		because: "only generated tests and JSON need reflection"},
	{from: "wire/wiretest", own: []string{"wire", "wire/...", "internal/test/testenv"}, third: []string{protobuf},
		because: "it compares codecs with those of protobuf, and shifts its seeds with all others"},
	{from: "state", own: []string{"wire"},
		because: "it merges and relays state without the schema"},
	{from: "state/replica", own: []string{"internal/errortext", "state", "wire", "internal/decoding", "internal/journal"},
		because: "it adds types and a lock to state"},
	{from: "state/replica/replicatest", own: []string{"state", "state/replica", "wire", "wire/wiretest"},
		because: "its tests apply to every generated replica"},
	{from: "gen/hearsay/v1", own: []string{"wire", "state", "state/replica"},
		because: "generated types are plain values, and all other packages may import them"},
	{from: "gen/hearsay/kv/v1", own: []string{"clusterstate", "wire"},
		because: "it is generated like the code of a user"},
	{from: "gen/mocks/...", own: []string{".", "transport", "transport/...", "gossiper", "membership", "eventstream", gen},
		third: []string{"github.com/golang/mock/gomock"}, because: "a mock imports the interface that it implements"},
	{from: "internal/protoset", third: []string{"github.com/bufbuild/protocompile/protoutil", protobuf},
		because: "the generator and the agent share it"},
	{from: "internal/codegen", own: []string{"schema", "internal/protoset", "internal/smallfile", "internal/codegen/..."},
		third:   []string{"github.com/dave/jennifer/jen", "github.com/bufbuild/protocompile/...", "golang.org/x/mod/...", protobuf},
		because: "only the generator may import an emitter"},
	{from: "docs/...", because: "it contains texts and their tests"},
	{from: "internal/codegen/internal/wellknown", own: []string{"internal/codegen"},
		because: "it runs the generator for the well-known types of protobuf"},
	{from: "internal/test/archtest", because: "its tests must run even if another package does not compile"},
	{from: "internal/test/compat", because: "tests of all packages use it"},
	{from: "internal/tools/crosscheck", third: []string{"golang.org/x/tools/go/packages"},
		because: "it only reads source files"},
	{from: "internal/tools/replacement", third: []string{"golang.org/x/tools/go/packages", "golang.org/x/mod/modfile"},
		because: "it reads the types of memberlist through the go command, so that this module does not depend on memberlist"},
	{from: "internal/smallfile", because: "it only reads files"},
	{from: "internal/logfile", own: []string{"internal/smallfile"}, because: "it stores pages, and does not interpret them"},
	{from: "internal/logqueue", because: "it only passes on lines of a log"},
	{from: "internal/exactjson", because: "it only decodes strings"},
	{from: "internal/dynamic", own: []string{"internal/decoding", "internal/exactjson", "wire"}, because: "services link it, and not the protobuf module"},
	{from: "internal/typedstate", own: []string{"internal/private", "internal/dynamic", "state"}, because: "clusterstate, admin and the web UI all import it"},
	{from: "internal/private", because: "it only holds a value"},
	{from: "internal/notation", because: "it only parses values"},
	{from: "internal/errortext", because: "it only formats errors"},
	{from: "internal/test/nodetest", because: "it contains only tests"},
	{from: "internal/test/memberlistsuites", because: "it only compiles and starts the tests of other projects"},
	{from: "internal/test/largest", because: "it contains only tests"},
	{from: "internal/test/testenv", because: "tests of all packages and modules use it"},
	{from: "internal/test/testenv/property", own: []string{"internal/test/testenv"}, third: []string{"pgregory.net/rapid"},
		because: "it only gives rapid its seed"},
	{from: "internal/test/openapi", third: []string{"go.yaml.in/yaml/v3"}, because: "it only reads the description of the admin API, for tests"},
	{from: "internal/test/testproto", own: []string{"internal/protoset", "schema"}, third: []string{"github.com/bufbuild/protocompile/...", protobuf},
		because: "it only compiles schemas, for tests"},
	{from: "internal/test/memnet", because: "tests of all transports and servers use it"},
	{from: "internal/test/testnode", own: []string{"internal/test/memnet", "internal/test/testenv"},
		because: "tests of the root package use it, too"},
	{from: "internal/test/synthetic", own: []string{".", "internal/rusage", "internal/test/testenv", "state", "state/replica", "transport/memory"},
		because: "it wraps a real node for the tests of libraries"},
	{from: "internal/rusage", because: "it only makes a system call"},
	{from: "internal/decoding", own: []string{"wire"}, because: "calls and replicas share it"},
	{from: "internal/layout", own: []string{"wire"}, because: "the core reads descriptors without the protobuf module"},
	{from: "internal/records", own: []string{gen, "wire", "state"},
		because: "the record table is independent of the protocol"},
	{from: "internal/suspicion", own: []string{gen, "internal/records"},
		because: "the rules of evidence only read the table"},
	{from: "internal/sendqueue", because: "it orders updates without their content"},
	{from: "internal/sortedlist", because: "it has elements of any type"},
	{from: "internal/journal", because: "it only lists IDs"},
	{from: "internal/rtt", because: "it only computes"},
	{from: "internal/coroutine", because: "it only switches between functions"},
	{from: "internal/buffers", because: "it only holds memory"},
	{from: "internal/calls", own: []string{"internal/buffers", gen, "internal/records", "internal/rtt"},
		because: "it knows members only as processes, and is independent of the protocol"},
	{from: "membership", own: []string{"internal/buffers", gen, "wire", "state", "internal/calls", "internal/records", "internal/rtt", "internal/sendqueue", "internal/sortedlist", "internal/suspicion"},
		because: "the protocol is deterministic and has no I/O"},
	{from: "internal/address", own: []string{"membership"},
		because: "real and simulated nodes share it"},
	{from: "eventstream", because: "it works with events of any type"},
	{from: "discovery", own: []string{"internal/notation", "internal/errortext", "internal/smallfile"},
		because: "it resolves names and is independent of gossip"},
	{from: "transport", own: []string{"internal/buffers", "transport/internal/...", gen, "wire"},
		because: "it transfers envelopes and does not interpret them"},
	{from: "transport/transporttest", own: []string{"transport", gen, "wire", "internal/test/testenv"},
		because: "its tests apply to every transport"},
	{from: "transport/internal/...", own: []string{"wire", gen},
		because: "the transports share these packages"},
	{from: "transport/internal/secretfile", own: []string{"internal/smallfile"}, because: "it only examines files"},
	{from: "transport/internal/mismatch", own: []string{"transport"}, because: "it only remembers problems"},
	{from: "transport/internal/sockaddr", third: []string{"golang.org/x/sys/unix"},
		because: "it converts addresses to their form in system calls"},
	{from: "transport/internal/icmp", own: []string{"transport/internal/sockaddr"}, third: []string{"golang.org/x/sys/unix"},
		because: "it reads the error queue of a Linux socket"},
	{from: "transport/internal/certs", own: []string{"internal/smallfile", "transport", "transport/internal/secretfile", "transport/quic/identity"},
		because: "QUIC and TCP use the same certificates"},
	{from: "transport/internal/handshakes", own: []string{"transport/internal/rate"}, because: "it only counts"},
	{from: "transport/internal/mesh", own: []string{"transport", "transport/internal/certs", "transport/internal/known"},
		because: "the rules for connections know neither quic-go nor sockets"},
	{from: "transport/memory", own: []string{"transport", "transport/internal/...", gen, "wire"},
		because: "a simulated network implements only the interface"},
	{from: "transport/udp", own: []string{"internal/notation", "internal/errortext", "internal/smallfile", "transport", "transport/internal/bind", "transport/internal/known", "transport/internal/mismatch", "transport/internal/rate", "transport/internal/secretfile", "transport/internal/spare", "transport/udp/internal/..."},
		because: "it connects keys, queue, format and socket; system calls and encryption are in packages of their own"},
	{from: "transport/udp/internal/frame", own: []string{"transport", "transport/internal/rate"},
		because: "encryption must be readable without sockets, files and configuration"},
	{from: "transport/udp/internal/socket", own: []string{"transport/internal/icmp", "transport/internal/sockaddr"},
		third: []string{"golang.org/x/sys/unix"}, because: "batches and ICMP errors need system calls; the content of datagrams does not matter"},
	{from: "transport/quic", own: []string{"transport", "transport/internal/...", "transport/quic/...", gen, "wire"},
		third: []string{"github.com/quic-go/quic-go", "github.com/quic-go/quic-go/qlog", "github.com/quic-go/quic-go/qlogwriter",
			"golang.org/x/net/ipv4", "golang.org/x/sys/unix"},
		because: "no other package may depend on quic-go"},
	{from: "transport/quic/...", own: []string{"internal/smallfile", "transport", "transport/quic/...", "wire"},
		because: "creating certificates needs no connection"},
	{from: "transport/tcp", own: []string{"transport", "transport/internal/...", "transport/quic/identity"},
		because: "it shares certificates and connection rules with QUIC, without quic-go"},
	{from: "transport/multi", own: []string{"transport"},
		because: "it combines any transports"},
	{from: "gossiper", own: []string{"internal/errortext", "membership", "transport", "eventstream", gen},
		because: "it works with every transport"},
	{from: "internal/replicas/testschema/gen/...", own: []string{"wire", "state", "state/replica"}, because: "generated types are plain values"},
	{from: "internal/replicas", own: []string{"internal/layout", "wire", "internal/errortext", "membership", "internal/journal", "internal/records", "state", "state/replica"},
		because: "real and simulated nodes share it"},
	{from: "internal/methods", own: []string{"internal/decoding", "internal/errortext", gen, "wire", "state", "membership", "internal/calls"},
		because: "real and simulated nodes share it"},
	{from: "internal/nodecore", own: []string{"internal/records", "internal/locks", "internal/logfile", "internal/errortext", gen, "state", "state/replica", "transport", "membership", "gossiper", "internal/address", "internal/diagnosis", "internal/methods", "internal/replicas"},
		because: "real and simulated nodes share it, so it has no socket and no file"},
	{from: "internal/legacy", own: []string{".", "internal/nodecore", "transport"}, because: "it only adapts interfaces"},
	{from: "internal/diagnosis", own: []string{gen, "membership", "transport"}, because: "it only turns facts into texts"},
	{from: ".", own: []string{"internal/buffers", "internal/calls", "internal/errortext", "internal/nodecore", "internal/decoding", "internal/methods", "internal/diagnosis", "internal/address", "internal/replicas", "internal/smallfile", "internal/sortedlist", "gossiper", "membership", "transport", "transport/multi", "eventstream", "discovery", "state", "state/replica", "wire", gen, "internal/logqueue"},
		because: "importing hearsay adds no transport and no file format to a program"},
	{from: "config", own: []string{".", "internal/config", "transport/memory", "transport/udp", "transport/quic", "transport/tcp"},
		because: "it is the public face of the reader"},
	{from: "internal/config", own: []string{"internal/notation", ".", "internal/errortext", "internal/smallfile", "discovery", "gossiper", "membership", "transport", "transport/memory", "transport/udp", "transport/quic", "transport/quic/devca", "transport/tcp"},
		third:   []string{"go.yaml.in/yaml/v3"},
		because: "a configuration can select every transport"},
	{from: "status", own: []string{"internal/methods", "internal/nodecore", ".", "internal/diagnosis", "membership", "transport", "internal/httpserver", "internal/logqueue"},
		because: "it reads a node through its public methods"},
	{from: "internal/httpserver", own: []string{"internal/logqueue"}, because: "it knows no node"},
	{from: "admin", own: []string{"internal/private", "topic", "internal/typedstate", ".", "internal/exactjson", "internal/locks", "internal/nodecore", "internal/operate/...", "internal/diagnosis", "internal/httpserver", "clusterstate", "internal/methods", gen, "gen/hearsay/kv/v1", "placement", "state", "status", "transport", "wire", "internal/logqueue"},
		because: "it controls any node through its public methods, and knows the agent only as Config.Agent"},
	{from: "internal/agent/dns", own: []string{".", "internal/operate/members"}, third: []string{"github.com/miekg/dns", "golang.org/x/net/ipv4", "golang.org/x/net/ipv6"},
		because: "only the command links a library for DNS"},
	{from: "internal/operate/...", own: []string{".", "topic", "internal/operate/..."}, because: "package admin and the agent share them, and they know neither"},
	{from: "internal/operate/lending", own: []string{"internal/locks"}, because: "package admin uses it, and must not link Raft"},
	{from: "internal/agent/settings", own: []string{"internal/records", "internal/config", "internal/notation"}, because: "all parts of the agent import it"},
	{from: "internal/agent/...", own: []string{"internal/nodecore", ".", "topic", "admin", "clusterstate", "gen/...", "internal/agent/...", "internal/operate/...", "internal/decoding", "internal/diagnosis", "internal/logqueue", "internal/methods", "internal/notation", "internal/replicas", "internal/smallfile", "membership", "placement", "state", "wire/..."},
		third: []string{"golang.org/x/sys/..."}, because: "the parts of the agent use a node as any service does"},
	{from: "internal/agent", own: []string{".", "admin", "clusterstate", "discovery", "internal/...", "membership", "placement", "quorum", "status", "transport/..."},
		third: []string{"golang.org/x/sys/unix"}, because: "it has a part for every feature"},
	{from: "internal/agent/wording", own: []string{"internal/config", "internal/notation"}, because: "it only rewords errors"},
	{from: "internal/agent/handlers", own: []string{".", "internal/agent/...", "internal/operate/...", "state", "transport", "transport/tcp", "transport/udp"},
		because: "it passes calls on, and refuses a node that accepts plaintext"},
	{from: "internal/agent/messages", own: []string{".", "internal/operate/topics", "admin", "schema", "internal/errortext", "internal/protoset", "internal/smallfile"},
		third: []string{"github.com/bufbuild/protocompile/...", protobuf}, because: "it only reads schemas and converts messages"},
	{from: "internal/livepage", own: []string{"internal/typedstate", ".", "placement", "internal/livepage/frame", "internal/nodecore"},
		because: "it reads nodes through their public methods"},
	{from: "internal/livepage/simulation", own: []string{".", "internal/livepage/frame", "internal/sim", "internal/sim/fault"},
		because: "it must stay small, because browsers download it"},
	{from: "internal/livepage/simulation/wasm", own: []string{"internal/livepage/frame", "internal/livepage/simulation"},
		because: "it only connects a simulation to the browser"},
	{from: "internal/livepage/pagetest", because: "it contains only tests"},
	{from: "internal/livepage/frame", own: []string{"."},
		because: "the simulator in the browser uses it, too"},
	{from: "placement/internal/inside", own: []string{gen, "internal/errortext", "internal/private", ".", "internal/locks"}, because: "packages placement and sharded both import it"},
	{from: "placement", own: []string{"internal/private", "internal/errortext", ".", "internal/legacy", "internal/locks", "internal/methods", "internal/replicas", "placement/internal/inside", gen, "state", "wire"},
		because: "it reads a node through its public methods"},
	{from: "placement/placementtest", own: []string{".", gen, "placement", "sim"},
		because: "it connects a placement to a simulated node"},
	{from: "placement/sharded/diskstore", own: []string{"internal/logfile", "internal/smallfile", "placement/sharded"},
		third: []string{"go.etcd.io/bbolt/..."}, because: "only programs that use it link a database"},
	{from: "placement/sharded/internal/gen/...", own: []string{"wire"},
		because: "generated types are plain values"},
	{from: "placement/sharded", own: []string{"internal/nodecore", "internal/decoding", "internal/errortext", ".", "internal/legacy", "internal/locks", "internal/methods", "placement", "placement/internal/inside", "placement/sharded/internal/gen/...", "wire"},
		because: "it works with real and simulated nodes"},
	{from: "placement/sharded/shardedtest", own: []string{".", "placement", "placement/placementtest", "placement/sharded", "sim"},
		third: []string{"github.com/anishathalye/porcupine"}, because: "it judges a service by its public methods, and only tests import it"},
	{from: "gen/hearsay/clusterstate/v1", own: []string{"wire", "state", "state/replica"},
		because: "generated types are plain values"},
	{from: "clusterstate/internal/ledger", own: []string{"gen/hearsay/clusterstate/v1", "wire"},
		because: "it merges entries without a node, a clock or a schema"},
	{from: "clusterstate/internal/backup", own: []string{"clusterstate/internal/ledger", "internal/exactjson", "internal/logfile", "state", "wire"},
		because: "it reads entries without a node or a schema"},
	{from: "clusterstate/internal/testschema/gen/...", own: []string{"clusterstate", "wire"},
		because: "it is generated like the code of a user"},
	{from: "clusterstate/lawtest", own: []string{"clusterstate", "clusterstate/internal/inside", "clusterstate/internal/ledger", "state", "wire", "wire/wiretest"},
		third: []string{protobuf}, because: "its tests apply to all generated cluster state, and need no node"},
	{from: "clusterstate/internal/inside", own: []string{"internal/typedstate", ".", "clusterstate/internal/ledger", "internal/logfile"}, because: "it only has types"},
	{from: "clusterstate", own: []string{"internal/private", "internal/dynamic", "internal/typedstate", "internal/layout", "internal/nodecore", "transport", "internal/logfile", "internal/errortext", ".", "clusterstate/internal/...", "gen/hearsay/clusterstate/v1", "internal/decoding", "internal/methods", "internal/records", "internal/replicas", "state", "wire"},
		because: "it works with real and simulated nodes"},
	{from: "clusterstate/clusterstatetest", own: []string{"internal/private", "internal/logfile", "internal/nodecore", ".", "clusterstate", "clusterstate/internal/...", "sim"},
		because: "it connects a store to a simulated node"},
	{from: "topic", own: []string{".", "internal/decoding", "internal/errortext", "internal/layout", "internal/methods", "internal/nodecore", "internal/replicas", "state", "state/replica", "topic/internal/...", "wire"},
		because: "it works with real and simulated nodes"},
	{from: "topic/internal/gen/...", own: []string{"wire", "state", "state/replica"}, because: "generated types are plain values"},
	{from: "internal/locks", because: "it lets placements use a quorum without linking Raft"},
	{from: "quorum", own: []string{"internal/calls", ".", "internal/errortext", "internal/locks", "internal/methods", "internal/nodecore", "internal/replicas", "quorum/internal/...", "wire"},
		third: []string{raft, protobuf}, because: "it connects Raft to the calls of a node"},
	{from: "quorum/internal/gen/...", own: []string{"wire", "state", "state/replica"}, because: "generated types are plain values"},
	{from: "quorum/internal/locktable", own: []string{"internal/decoding", "internal/locks", "quorum/internal/gen/..."}, because: "the state machine is pure"},
	{from: "quorum/internal/voters", because: "it only computes"},
	{from: "quorum/internal/raftlog", own: []string{"internal/decoding", "internal/logfile", "internal/smallfile", "quorum/internal/gen/..."},
		third: []string{raft, protobuf}, because: "it stores the log of Raft, and does not interpret the entries"},
	{from: "sim", own: []string{"internal/logfile", "internal/errortext", ".", "membership", "internal/diagnosis", "internal/nodecore", "internal/methods", "internal/coroutine", "internal/sim", "internal/sim/check", "internal/test/testenv", "gossiper", "state/replica", "transport/memory", gen},
		because: "it is the public interface of the simulator"},
	{from: "internal/sim", own: []string{"internal/calls", "internal/diagnosis", "internal/methods", "internal/address", "internal/nodecore", "internal/records", "membership", "gossiper", "transport", "transport/memory", "eventstream", "discovery", gen, "wire", "state", "."},
		because: "the simulator runs the real protocol over the simulated network"},
	{from: "internal/sim/...", own: []string{"internal/calls", "internal/methods", "internal/records", "membership", "gossiper", "transport", "transport/memory", "eventstream", "discovery", gen, "wire", "state", "internal/rusage", "internal/sim", "internal/sim/...", "."},
		because: "they are scenarios and checks of the simulator"},
	{from: "internal/tools/mechanisms", because: "it changes source files and runs their tests"},
	{from: "internal/tools/networks", own: []string{".", "gen/hearsay/v1", "internal/records", "membership", "state", "transport",
		"transport/quic", "transport/quic/devca", "transport/tcp", "transport/udp", "wire"},
		third: []string{"golang.org/x/sys/unix"}, because: "it measures real nodes over a TUN device, and plays the seed of a large cluster"},
	{from: "internal/tools/plots", because: "it only turns benchmark data into plots and tables"},
	{from: "internal/test/manual", because: "it only reads files"},
	{from: "internal/test/nettest/...", because: "it contains only tests"},
	{from: "cmd/hearsay", own: []string{"topic", "internal/typedstate", "quorum", "internal/logfile", "internal/agent/...", "internal/operate/...", "internal/diagnosis", "internal/notation", "internal/smallfile", ".", "admin", "clusterstate", "internal/config", "discovery", "membership", "placement", "state", "status", "transport/...", "internal/livepage", "internal/livepage/frame", "internal/sim", "internal/sim/...", "wire", "wire/wirejson", "internal/logqueue"},
		third:   []string{"github.com/KimMachineGun/automemlimit/memlimit", "github.com/spf13/cobra", "github.com/spf13/pflag", "golang.org/x/sys/unix", protobuf},
		because: "it has a command for every feature"},
	{from: "cmd/hearsay-gen", own: []string{"internal/errortext", "internal/smallfile", "internal/codegen", "internal/codegen/...", "schema"},
		because: "the generator reads a schema and never runs a node"},
	{from: "cmd/protoc-gen-hearsay", own: []string{"internal/codegen", "internal/codegen/...", "schema"}, third: []string{protobuf},
		because: "the generator reads a schema and never runs a node"},
	{from: "examples/...", own: []string{".", "clusterstate", "config", "discovery", "membership", "placement", "placement/sharded", "quorum", "sim", "topic", "transport", "transport/...", "wire", "examples/..."},
		because: "examples import only packages that users can import"},
	{from: "examples/internal/processes", own: []string{".", "placement", "transport/quic", "transport/quic/devca", "transport/tcp", "transport/udp", "internal/test/testenv"}, because: "only tests use it"},
	{from: "examples/cache/gen/...", own: []string{"state", "state/replica", "wire", gen},
		because: "it is generated like the code of a user"},
	{from: "examples/invalidation/gen/...", own: []string{"topic", "wire"},
		because: "it is generated like the code of a user"},
	{from: "examples/calls/gen/...", own: []string{".", "wire"},
		because: "it is generated like the code of a user"},
	{from: "examples/limiter/gen/...", own: []string{"state", "state/replica", "wire", gen},
		because: "it is generated like the code of a user"},
}

// testThird lists modules that tests may import, each with the folders of these tests.
// nil means all folders.
var testThird = map[string][]string{
	"pgregory.net/rapid":            nil,
	"github.com/golang/mock/gomock": nil,
	"google.golang.org/protobuf":    nil,
	"github.com/dave/jennifer":      {"internal/codegen"},
	"github.com/bufbuild":           {"internal/codegen"},
	"github.com/quic-go/quic-go":    {"transport/quic", "internal/test/nettest"}, // attackers that ignore the protocol
	"go.yaml.in/yaml/v3":            {"admin"},
	"golang.org/x/mod":              nil,
	"golang.org/x/sys":              nil,
	"golang.org/x/tools":            {"internal/codegen"},
	"github.com/rogpeppe":           {"cmd/hearsay"},
	"github.com/miekg/dns":          {"internal/agent/dns", "cmd/hearsay"},
}

// Imports checks the imports of all files but tests against the table.
func Imports(m *Pass) {
	for _, p := range m.Packages {
		row, ok := rowFor(importRules, p.Dir)
		if !ok {
			m.reportWhole(p.Dir, "the package has no row in internal/test/archtest/imports.go: add one with a reason")
			continue
		}
		for _, f := range p.Files {
			for _, i := range f.imports {
				if !f.Test && !row.allows(i.path) {
					m.report(f, i, "%s may not import %s: %s", p.Dir, i.path, row.because)
				}
			}
		}
	}
}

// TestImports checks the imports of tests: libraries are limited to some folders, and
// only external test packages import mocks.
func TestImports(m *Pass) {
	for _, f := range m.files(func(f *File) bool { return f.Test }) {
		row, _ := rowFor(importRules, f.Dir)
		for _, i := range f.imports {
			if message := testImport(f, row, i.path); message != "" {
				m.report(f, i, "%s", message)
			}
		}
	}
}

// testImport returns the reason why a test may not import a package, or "".
func testImport(f *File, row importRule, importPath string) string {
	if folder, ok := own(importPath); ok {
		if matches("gen/mocks/...", folder) && !f.External {
			return "mocks import the package that they replace: only external test packages may import them"
		}
		if matches("internal/codegen/...", folder) && !matches("internal/codegen/...", f.Dir) && !strings.HasPrefix(f.Dir, "cmd/") {
			return "only tests of the generator may import " + importPath
		}
		return ""
	}
	if standard(importPath) || row.allows(importPath) {
		return ""
	}
	for prefix, folders := range testThird {
		if importPath == prefix || strings.HasPrefix(importPath, prefix+"/") {
			if len(folders) > 0 && !slices.ContainsFunc(folders, func(folder string) bool { return matches(folder+"/...", f.Dir) }) {
				return fmt.Sprintf("only tests of %[2]s may import %[1]s", importPath, strings.Join(folders, " and "))
			}
			return ""
		}
	}
	return fmt.Sprintf("tests may not import %s: add it to internal/test/archtest/imports.go, or do without", importPath)
}

// rowFor returns the most specific row for a folder.
func rowFor(table []importRule, dir string) (importRule, bool) {
	var best importRule
	found := false
	for _, row := range table {
		if matches(row.from, dir) && (!found || len(strings.TrimSuffix(row.from, "/...")) > len(strings.TrimSuffix(best.from, "/...")) || row.from == dir) {
			best, found = row, true
		}
	}
	return best, found
}

// allows reports whether the package may import importPath.
func (r importRule) allows(importPath string) bool {
	if folder, ok := own(importPath); ok {
		return slices.ContainsFunc(r.own, func(pattern string) bool { return matches(pattern, folder) })
	}
	return standard(importPath) || slices.ContainsFunc(r.third, func(pattern string) bool { return matches(pattern, importPath) })
}

// matches reports whether name equals pattern. If pattern ends in "/...", names below
// it match, too.
func matches(pattern, name string) bool {
	root, tree := strings.CutSuffix(pattern, "/...")
	if !tree {
		return name == pattern
	}
	return name == root || strings.HasPrefix(name, path.Clean(root)+"/")
}
