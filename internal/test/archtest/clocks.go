package archtest

import "slices"

// clockUsers has the packages and files that may use the real clock, with the reasons. All others get the time from their
// caller or their node, so that they also run in a simulation.
var clockUsers = []struct {
	because  string
	patterns []string
}{
	{"they drive a real node", []string{
		".", "gossiper", "internal/node/eventlog", "internal/node/lazydeadline",
		"internal/node/nodefiles", "internal/node/seeds", "transport/memory/drive.go",
	}},
	{"sockets and certificates have real deadlines", []string{
		"transport/internal/...", "transport/quic/...", "transport/tcp", "transport/udp/...",
	}},
	{"they wait for real files", []string{
		"internal/system/logfile/file.go", "internal/system/logqueue", "internal/system/safefile/lockfile.go", "internal/system/smallfile",
	}},
	{"it tidies real files, and has no node", []string{"placement/sharded/diskstore/idle.go"}},
	{"they serve the operators of a real node", []string{
		"admin", "status", "internal/operate/httpserver", "internal/operate/livepage", "internal/operate/lending",
		"internal/node/typedstate", "internal/operate/inventory",
		"app/service.go",
	}},
	{"they are programs", []string{"cmd/hearsay/...", "examples/...", "internal/agent/...", "internal/tools/..."}},
	{"they test real nodes and processes", []string{
		"internal/test/...", "placement/sharded/shardedtest/history.go", "transport/transporttest", "app/apptest/members.go",
	}},
	{"it sets the write deadline of a client's socket", []string{"app/events.go"}},
	{"it notices that virtual time stands still", []string{"app/apptest/stall.go"}},
}

// clockFunctions has the functions that read the real clock or wait for it, by package.
var clockFunctions = map[string][]string{
	"time":    {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTicker", "NewTimer"},
	"context": {"WithTimeout", "WithTimeoutCause", "WithDeadline", "WithDeadlineCause"},
}

// Clocks checks that only clockUsers use the real clock.
func Clocks(m *Pass) {
	for _, f := range m.files(isProgram) {
		if !mayUseClock(f) {
			reportClocks(m, f)
		}
	}
}

func mayUseClock(f *File) bool {
	for _, users := range clockUsers {
		if slices.ContainsFunc(users.patterns, f.isIn) {
			return true
		}
	}
	return false
}

func reportClocks(m *Pass, f *File) {
	for importPath, functions := range clockFunctions {
		uses(m, f, importPath, func(name string) bool { return !slices.Contains(functions, name) },
			"use the time of the caller or the node, or give a reason in internal/test/archtest/clocks.go")
	}
}
