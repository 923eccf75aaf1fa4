package archtest

import "slices"

// serving lists the packages that may import net/http. Programs that do not import them
// are smaller. Only tests import shardedtest, sim and testnode.
var serving = []string{
	"admin", "app", "app/apptest", "app/internal/member", "cmd/hearsay", "examples/chat", "examples/internal/processes",
	"examples/silences", "examples/webhooks", "internal/agent/checks", "internal/agent/daemon",
	"internal/agent/handlers", "internal/node/httproutes", "internal/operate/httpserver", "internal/operate/livepage",
	"internal/test/testnode", "placement/sharded", "placement/sharded/internal/keyhttp", "placement/sharded/shardedtest",
	"sim", "status",
}

// HTTP checks that only packages that serve HTTP import net/http.
func HTTP(m *Pass) {
	for _, f := range m.files(isProgram) {
		for _, i := range f.imports {
			if i.path == "net/http" && !slices.Contains(serving, f.Dir) {
				m.report(f, i, "%s may not import net/http: only packages that serve HTTP may", f.Dir)
			}
		}
	}
}
