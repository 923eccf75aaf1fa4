package archtest

import (
	"go/ast"
	"go/token"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// NoSilentSkips checks that tests are skipped only through package testenv, which knows when a skip
// is a failure, and which command runs a test that another one leaves out.
func NoSilentSkips(m *Pass) {
	for _, f := range m.files(isHandwrittenTest) {
		ast.Inspect(f.AST, func(node ast.Node) bool {
			if literal, ok := node.(*ast.FuncLit); ok && isProperty(f, literal) {
				return false
			}
			call, ok := node.(*ast.CallExpr)
			if !ok {
				return true
			}
			if selector, ok := call.Fun.(*ast.SelectorExpr); ok && isSkip(selector) || f.qualified(call.Fun) == "testing.Short" {
				m.report(f, call, "%s: skip with Long, Unavailable or NotApplicable of package testenv", called(call))
			}
			return true
		})
	}
}

// isProperty reports whether a function takes a *rapid.T, whose Skip only rejects an input.
func isProperty(f *File, function *ast.FuncLit) bool {
	return slices.ContainsFunc(function.Type.Params.List, func(parameter *ast.Field) bool {
		pointer, ok := parameter.Type.(*ast.StarExpr)
		return ok && f.qualified(pointer.X) == "pgregory.net/rapid.T"
	})
}

// isSkip reports whether an expression is a method that skips the test t.
func isSkip(selector *ast.SelectorExpr) bool {
	receiver, _ := selector.X.(*ast.Ident)
	if field, ok := selector.X.(*ast.SelectorExpr); ok {
		receiver = field.Sel
	}
	return receiver != nil && (receiver.Name == "t" || receiver.Name == "tb") && strings.HasPrefix(selector.Sel.Name, "Skip")
}

// ShiftedSeeds checks that tests give no literal number as a seed, where testenv.Seed could not shift
// it. A test that compares with a recorded run names its seed as a constant. Examples may use
// literals.
func ShiftedSeeds(m *Pass) {
	for _, f := range m.files(isHandwrittenTest) {
		ast.Inspect(f.AST, func(node ast.Node) bool {
			var seed ast.Expr
			switch node := node.(type) {
			case *ast.FuncDecl:
				return !strings.HasPrefix(node.Name.Name, "Example") && !strings.HasPrefix(node.Name.Name, "Benchmark")
			case *ast.KeyValueExpr:
				if key, ok := node.Key.(*ast.Ident); ok && key.Name == "Seed" {
					seed = node.Value
				}
			case *ast.CallExpr:
				switch f.qualified(node.Fun) {
				case "math/rand/v2.NewPCG", "math/rand.NewSource":
					seed = node.Args[0]
				case "pgregory.net/rapid.Check":
					m.report(f, node, "rapid.Check draws a seed of its own: use property.Check")
				}
			}
			if pair, ok := seed.(*ast.CompositeLit); ok && len(pair.Elts) > 0 {
				seed = pair.Elts[0]
			}
			if literal, ok := seed.(*ast.BasicLit); ok && literal.Kind == token.INT {
				m.report(f, literal, "the seed is fixed: use testenv.Seed(%s)", literal.Value)
			}
			return true
		})
	}
}

// NoFixedPorts checks that tests listen on ports that the system chooses. A test with a
// fixed port fails if another program uses it. The check covers functions and fields
// with names that begin with Listen: their arguments and values. Examples that open no
// socket may contain a port.
func NoFixedPorts(m *Pass) {
	for _, f := range m.files(isHandwrittenTest) {
		ast.Inspect(f.AST, func(node ast.Node) bool {
			if function, ok := node.(*ast.FuncDecl); ok && opensNothing(f, function) {
				return false
			}
			for _, expr := range listened(node) {
				for literal := range nodes[*ast.BasicLit](expr) {
					if literal.Kind == token.STRING && fixedPort(literal) {
						m.report(f, literal, "%s has a fixed port: use port 0", literal.Value)
					}
				}
			}
			return true
		})
	}
}

// opensNothing reports whether a function is an example that is only compiled, or opens no socket.
func opensNothing(f *File, function *ast.FuncDecl) bool {
	if !strings.HasPrefix(function.Name.Name, "Example") {
		return false
	}
	if !isRun(f, function) {
		return true
	}
	for call := range nodes[*ast.CallExpr](function) {
		if name := called(call); name == "Open" || name == "Start" || strings.HasPrefix(name, "Listen") {
			return false
		}
	}
	return true
}

// called returns the name of the function or method in a call.
func called(call *ast.CallExpr) string {
	switch function := call.Fun.(type) {
	case *ast.SelectorExpr:
		return function.Sel.Name
	case *ast.Ident:
		return function.Name
	}
	return ""
}

// listened returns the expressions in node that contain an address to listen on.
func listened(node ast.Node) []ast.Expr {
	switch node := node.(type) {
	case *ast.CallExpr:
		if strings.HasPrefix(strings.ToLower(called(node)), "listen") {
			return node.Args
		}
	case *ast.KeyValueExpr:
		if key, ok := node.Key.(*ast.Ident); ok && strings.HasPrefix(strings.ToLower(key.Name), "listen") {
			return []ast.Expr{node.Value}
		}
	}
	return nil
}

// fixedPort reports whether a string is an address of this host with a port other than
// 0.
func fixedPort(literal *ast.BasicLit) bool {
	text, err := strconv.Unquote(literal.Value)
	if err != nil {
		return false
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil || port == "0" || port == "" {
		return false
	}
	address, err := netip.ParseAddr(host)
	return host == "" || host == "localhost" || err == nil && (address.IsLoopback() || address.IsUnspecified())
}
