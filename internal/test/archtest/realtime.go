package archtest

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
)

// testKind says what a test may use.
type testKind int

const (
	plainTest   testKind = iota
	virtualTest          // calls testenv.Virtual
	kernelTest           // begins with testenv.Kernel, or is an example with output
	longTest             // begins with testenv.Long
)

// marks has the functions with which a test declares its kind.
var marks = map[string]testKind{"internal/test/testenv.Long": longTest, "internal/test/testenv.Kernel": kernelTest}

// resource is something that only some kinds of tests may use.
type resource struct {
	// names are functions in the form of File.qualified. One that ends in * is a prefix.
	names  []string
	kinds  []testKind
	remedy string
}

// timers are for tests in virtual time, and for the long tests in timedFolders.
var timers = resource{
	names: []string{"time.After*", "time.NewTi*", "time.Tick", "time.Sleep", "time.Since", "time.Until",
		"context.WithTimeout*", "context.WithDeadline*", socketDeadline},
	remedy: "real time must decide nothing: run the test in testenv.Virtual, or wait for an event with package testenv",
}

// socketDeadline stands for a deadline of a socket that is computed from time.Now.
const socketDeadline = "SetDeadline"

var resources = []resource{
	{
		names:  []string{"hearsay.Start"},
		kinds:  []testKind{virtualTest, kernelTest, longTest},
		remedy: "a node runs by the clock: run the test in testenv.Virtual",
	},
	{
		names:  []string{"net.Listen*", "net.Dial*", "net/http/httptest.NewServer", "net/http/httptest.NewTLSServer"},
		kinds:  []testKind{kernelTest, longTest},
		remedy: "use package memnet in testenv.Virtual, or begin a test of the kernel's sockets with testenv.Kernel(t)",
	},
	{
		names:  []string{"os/exec.Command*", "internal/test/process.Start*", "internal/test/process.Build", "examples/internal/processes.*"},
		kinds:  []testKind{longTest},
		remedy: "begin a test that starts processes with testenv.Long(t)",
	},
}

// notSockets are types whose names begin like the functions that open a socket.
var notSockets = []string{"net.Listener"}

// timedFolders has the folders whose long tests may use timers, each with its reason.
var timedFolders = map[string]string{
	"internal/test/nettest/hosts":   "faults of real hosts last for a time, and the tests report how long the agents took",
	"internal/test/largest":         "it reports how long the largest inputs take",
	"placement/sharded/diskstore":   "a timer spaces the requests of the load, and the tests report how long a recovery took",
	"placement/sharded/shardedtest": "a timer spaces the requests of the load",
	"example":                       "in the module protoactor: a timer spaces the requests of the load",
}

func (r resource) has(name string) bool {
	return !slices.Contains(notSockets, name) && slices.ContainsFunc(r.names, func(pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		return name == pattern || isPrefix && strings.HasPrefix(name, prefix)
	})
}

// RealTime checks that each test keeps to its kind, also in the functions that it calls: only a
// test in virtual time has timers, only a marked one opens a socket, and only a long one starts a
// process. Benchmarks may use everything.
func RealTime(m *Pass) {
	for _, p := range m.Packages {
		code := testCodeOf(p)
		for _, name := range slices.Sorted(maps.Keys(code)) {
			for _, d := range code[name] {
				if function, ok := d.node.(*ast.FuncDecl); ok && isRun(d.file, function) {
					checkTest(m, p, code, d)
				}
			}
		}
	}
}

// isRun reports whether go test runs a function by default.
func isRun(f *File, function *ast.FuncDecl) bool {
	name := function.Name.Name
	if strings.HasPrefix(name, "Example") {
		return slices.ContainsFunc(f.AST.Comments, func(c *ast.CommentGroup) bool {
			return function.Pos() < c.Pos() && c.End() < function.End() && strings.Contains(strings.ToLower(c.Text()), "output:")
		})
	}
	return function.Recv == nil && name != "TestMain" && (strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz"))
}

// checkTest reports one problem for each resource that a test must not use.
func checkTest(m *Pass, p *Package, code testCode, test declaration) {
	function := test.node.(*ast.FuncDecl)
	used := make(map[string]Problem) // by name, with the place of one use
	for _, d := range code.reach(test) {
		eachUse(d.file, d.node, true, func(name string, at ast.Node) { used[name] = m.at(d.file, at, "%s", name) })
	}
	kind := markedKind(test.file, function)
	_, isVirtual := used["internal/test/testenv.Virtual"]
	_, runsMembers := used["app/apptest.Run"]
	hasBubble := isVirtual || runsMembers
	if use, ok := used["testing/synctest.Test"]; ok { // as in an example for users, who lack package testenv
		hasBubble = true
		if _, ok := used["runtime.GOMAXPROCS"]; !ok {
			m.report(test.file, function, "%s uses %s: on several cores it can crash the race detector: use testenv.Virtual", function.Name.Name, use)
		}
	}
	if hasBubble && kind == plainTest {
		kind = virtualTest
	}
	if hasBubble && kind != kernelTest {
		// Of its timers, only those outside all function literals are certain to be real.
		maps.DeleteFunc(used, func(name string, _ Problem) bool { return timers.has(name) })
		eachUse(test.file, function, false, func(name string, at ast.Node) { used[name] = m.at(test.file, at, "%s", name) })
	}

	for mark, marked := range marks {
		if use, ok := used[mark]; ok && kind != marked {
			m.report(test.file, function, "%s uses %s: make it the first statement of the test", function.Name.Name, use)
		}
	}
	forbidden := slices.DeleteFunc(slices.Clone(resources), func(r resource) bool { return slices.Contains(r.kinds, kind) })
	if kind != longTest || timedFolders[p.Dir] == "" {
		forbidden = append(forbidden, timers)
	}
	names := slices.Sorted(maps.Keys(used))
	for _, r := range forbidden {
		if i := slices.IndexFunc(names, r.has); i >= 0 {
			m.report(test.file, function, "%s uses %s: %s", function.Name.Name, used[names[i]], r.remedy)
		}
	}
}

// markedKind returns the kind that the first statement of a test declares.
func markedKind(f *File, test *ast.FuncDecl) testKind {
	if strings.HasPrefix(test.Name.Name, "Example") {
		return kernelTest
	}
	if len(test.Body.List) == 0 {
		return plainTest
	}
	if statement, ok := test.Body.List[0].(*ast.ExprStmt); ok {
		if call, ok := statement.X.(*ast.CallExpr); ok {
			return marks[f.qualified(call.Fun)]
		}
	}
	return plainTest
}

// eachUse calls use for each name of an imported package in node, and for each socketDeadline.
func eachUse(f *File, node ast.Node, entersLiterals bool, use func(name string, at ast.Node)) {
	ast.Inspect(node, func(node ast.Node) bool {
		if name := f.qualified(node); name != "" {
			use(name, node)
		}
		if call, ok := node.(*ast.CallExpr); ok && strings.HasPrefix(called(call), "Set") && strings.HasSuffix(called(call), "Deadline") {
			for inner := range ast.Preorder(call) {
				if f.qualified(inner) == "time.Now" {
					use(socketDeadline, call)
				}
			}
		}
		_, isLiteral := node.(*ast.FuncLit)
		return entersLiterals || !isLiteral
	})
}
