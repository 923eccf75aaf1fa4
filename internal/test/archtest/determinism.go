package archtest

import (
	"go/ast"
	"slices"
	"strings"
)

// deterministic lists the packages with output that depends only on their input.
var deterministic = []string{"membership/...", "internal/protocol/calls", "internal/protocol/records", "internal/protocol/suspicion", "state", "sim"}

// ambient lists packages that perform I/O, synchronize goroutines or differ from run to
// run. Deterministic packages may not import them.
var ambient = []string{
	"sync", "sync/atomic", "net", "os", "log", "log/slog", "io/fs", "syscall", "runtime",
	"crypto/rand", "hash/maphash", "math/rand", "context",
}

// seedFile may import crypto/rand. It draws the seed of a coordinator that was given none.
const seedFile = "membership/config_seed.go"

// hosts lists the deterministic packages that run services. They may name what the methods of hearsay.AnyNode take and
// return: contexts, loggers and the type of a channel.
var hosts = []string{"sim"}

// randomness lists the names of math/rand/v2 that use a source of the caller. All other
// functions of the package use a global source.
var randomness = []string{"Rand", "Source", "PCG", "ChaCha8", "Zipf", "New", "NewPCG", "NewChaCha8", "NewZipf"}

// Determinism checks that deterministic packages use no goroutine, lock, socket, logger
// or global randomness.
func Determinism(m *Pass) {
	for _, f := range m.files(isProgram) {
		if !matchesAny(deterministic, f.Dir) {
			continue
		}
		isHost := slices.Contains(hosts, f.Dir)
		for _, i := range f.imports {
			isForServices := isHost && slices.Contains([]string{"context", "log/slog"}, i.path)
			isForSeed := f.Name == seedFile && i.path == "crypto/rand"
			if slices.Contains(ambient, i.path) && !isForServices && !isForSeed {
				m.report(f, i, "%s is deterministic and may not import %s", f.Dir, i.path)
			}
		}
		for node := range ast.Preorder(f.AST) {
			switch node.(type) {
			case *ast.GoStmt, *ast.SelectStmt, *ast.ChanType, *ast.SendStmt:
				if _, isType := node.(*ast.ChanType); !(isHost && isType) {
					m.report(f, node, "%s is deterministic and may not use goroutines and channels", f.Dir)
				}
			}
		}
	}
}

// Randomness checks that programs and tests use no global source of randomness, because
// a run could not be repeated. Tests may call rand.Uint64 for a seed that they print.
func Randomness(m *Pass) {
	for _, f := range m.files(handwritten) {
		testing := f.Test || strings.HasSuffix(f.Dir, "test")
		allowed := func(name string) bool {
			return slices.Contains(randomness, name) || testing && name == "Uint64"
		}
		uses(m, f, "math/rand/v2", allowed, "use a rand.Rand with a seed from the caller")
		if _, old := f.local("math/rand"); old {
			m.reportWhole(f.Name, "imports math/rand: use math/rand/v2 with a seeded source")
		}
	}
}

// uses reports a problem for each name of an imported package that is not allowed.
func uses(m *Pass, f *File, importPath string, allowed func(string) bool, because string) {
	name, imported := f.local(importPath)
	if !imported {
		return
	}
	if name == "." {
		m.reportWhole(f.Name, "import "+importPath+" without a dot")
		return
	}
	for selector := range nodes[*ast.SelectorExpr](f.AST) {
		if base, ok := selector.X.(*ast.Ident); ok && base.Name == name && !allowed(selector.Sel.Name) {
			m.report(f, selector, "%s.%s: %s", name, selector.Sel.Name, because)
		}
	}
}
