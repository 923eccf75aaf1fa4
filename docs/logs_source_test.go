package docs_test

// This file finds the warnings and errors in the source of all modules, for logs_test.go. To be quick it has no types, so it
// knows a call by its name. It takes every call that may be a warning for one, and marks the text that it cannot work out.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hearsay-gossip/hearsay/internal/test/manual"
)

const (
	// unknown stands for text that is known only at run time.
	unknown = "…"
	// kindOfFinding stands for the field Kind of a Finding.
	kindOfFinding = "Finding.Kind"
	// noLevel is the level of a logFunction that always logs a warning or an error.
	noLevel = -1
)

// logFunction is a function that logs, with the positions of two arguments.
type logFunction struct {
	// call matches the called expression, and folder the package of the caller.
	call, folder   *regexp.Regexp
	level, message int
	isFormat       bool
}

var anyFolder, bridge = regexp.MustCompile(``), regexp.MustCompile(`^hearsaymemberlist$`)

// logFunctions has the functions of package slog, and those that wrap them. The first one that matches counts.
var logFunctions = []logFunction{
	{regexp.MustCompile(`\.(WarnContext|ErrorContext|WarnAboutHost)$`), anyFolder, noLevel, 1, false},
	{regexp.MustCompile(`\.(Warn|Error|mismatches\.Report|ReportLasting)$`), anyFolder, noLevel, 0, false},
	{regexp.MustCompile(`\.driver\.Log$`), anyFolder, 0, 1, false},
	{regexp.MustCompile(`\.(Log|LogAttrs)$|^slog\.NewRecord$`), anyFolder, 1, 2, false},
	{regexp.MustCompile(`^slog\.NewLogLogger$`), anyFolder, 1, 0, false},
	{regexp.MustCompile(`^(s\.)?warn$`), regexp.MustCompile(`^placement`), noLevel, 0, false},
	{regexp.MustCompile(`\.logf$`), bridge, 0, 1, true},
	{regexp.MustCompile(`\.Print(f|ln)?$`), bridge, noLevel, 0, true},
}

var (
	// otherFunctions only have the names of logFunctions.
	otherFunctions = regexp.MustCompile(`^(http|status|math|t|tb)\.(Error|Log)$`)
	// notProduct matches the files of tests, tools and examples, and generated ones.
	notProduct = regexp.MustCompile(`_test\.go$|^(docs|internal/test|internal/tools)/|(^|/)(examples?|testdata|gen|replacement|\.[^/]*)/`)
	formatVerb = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z]`)
)

// warning is a call that logs a warning or an error.
type warning struct {
	// position is the file and line, and key that of indirectCalls.
	position, key string
	folder        string
	// messages and kinds have all values that the message and the attribute "finding" can have.
	messages, kinds []string
}

// product has the Go files that run in a node, by folder.
type product struct {
	positions *token.FileSet
	files     map[string][]*ast.File
}

// parsedProduct is shared by the tests, which do not run in parallel.
var parsedProduct *product

func readProduct(t *testing.T) *product {
	t.Helper()
	if parsedProduct != nil {
		return parsedProduct
	}
	p := &product{token.NewFileSet(), map[string][]*ast.File{}}
	for _, name := range slices.DeleteFunc(manual.Files(t, ".go"), notProduct.MatchString) {
		file, err := parser.ParseFile(p.positions, name, read(t, "../"+name), parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files[path.Dir(name)] = append(p.files[path.Dir(name)], file)
	}
	parsedProduct = p
	return p
}

// scope is a declaration in a package, in which names are looked up.
type scope struct {
	*product
	folder      string
	declaration ast.Decl
}

// visit calls f for each node of a type in a package.
func visit[N ast.Node](p *product, folder string, f func(scope, N)) {
	for _, file := range p.files[folder] {
		for _, declaration := range file.Decls {
			ast.Inspect(declaration, func(node ast.Node) bool {
				if n, ok := node.(N); ok {
					f(scope{p, folder, declaration}, n)
				}
				return true
			})
		}
	}
}

func (p *product) warnings() (all []warning) {
	for folder := range p.files {
		isCalled := map[ast.Expr]bool{}
		visit(p, folder, func(s scope, call *ast.CallExpr) {
			isCalled[call.Fun] = true
			if f, ok := s.logFunctionOf(call); ok && (f.level == noLevel || !s.isBelowWarning(call.Args[f.level])) {
				all = append(all, s.warningOf(call, f))
			}
		})
		visit(p, folder, func(_ scope, method *ast.SelectorExpr) {
			if strings.TrimSuffix(method.Sel.Name, "Context") == "Warn" && !isCalled[method] { // it is called under another name
				at := p.positions.Position(method.Pos())
				all = append(all, warning{position: at.String(), key: at.Filename + ": " + types.ExprString(method), messages: []string{unknown}})
			}
		})
	}
	slices.SortFunc(all, func(a, b warning) int { return strings.Compare(a.position, b.position) })
	return all
}

func (s scope) logFunctionOf(call *ast.CallExpr) (logFunction, bool) {
	name := types.ExprString(call.Fun)
	mayLog := slices.ContainsFunc([]string{"Warn", "warn", "Error", "Log", "logf", "Report", "Record", "Print"}, func(word string) bool {
		return strings.Contains(name, word) // saves most of the time
	})
	if !mayLog || otherFunctions.MatchString(name) {
		return logFunction{}, false
	}
	for _, f := range logFunctions {
		if len(call.Args) > max(f.level, f.message) && f.call.MatchString(name) && f.folder.MatchString(s.folder) {
			return f, true
		}
	}
	return logFunction{}, false
}

func (s scope) warningOf(call *ast.CallExpr, f logFunction) warning {
	at, message := s.positions.Position(call.Pos()), call.Args[f.message]
	w := warning{position: at.String(), key: at.Filename + ": " + types.ExprString(message), folder: s.folder, messages: s.texts(message)}
	if f.isFormat {
		w.messages = withoutVerbs(w.messages)
	}
	for i, argument := range call.Args[:len(call.Args)-1] {
		if types.ExprString(argument) != `"finding"` {
			continue
		}
		w.kinds = s.texts(call.Args[i+1])
		if strings.HasSuffix(types.ExprString(call.Args[i+1]), ".Kind") {
			w.kinds = []string{kindOfFinding}
		}
	}
	return w
}

// follow returns an indirect call with what it really logs.
func (p *product) follow(w warning, how indirect) warning {
	w.messages = slices.Clone(how.messages)
	if how.kind != "" {
		w.kinds = []string{how.kind}
	}
	for _, folder := range how.declaredIn {
		visit(p, folder, func(s scope, constant *ast.ValueSpec) {
			if group, ok := s.declaration.(*ast.GenDecl); ok && strings.HasPrefix(group.Doc.Text(), "Log messages") {
				w.messages = append(w.messages, s.texts(constant.Values[0])...)
			}
		})
	}
	if how.field != "" {
		visit(p, w.folder, func(s scope, field *ast.KeyValueExpr) {
			if types.ExprString(field.Key) == how.field {
				w.messages = append(w.messages, s.texts(field.Value)...)
			}
		})
	}
	return w
}

var nameOfKind = regexp.MustCompile(`^(kind|finding)[A-Z]`)

// kindsOfFindings returns the kinds in literals of Finding, and in constants whose names or comments say that they are kinds.
func (p *product) kindsOfFindings() (kinds []string) {
	for folder := range p.files {
		hasFindings := false
		visit(p, folder, func(s scope, literal *ast.CompositeLit) {
			if literal.Type == nil || !strings.HasSuffix(types.ExprString(literal.Type), "Finding") {
				return
			}
			hasFindings = true
			for node := range ast.Preorder(literal) {
				if field, ok := node.(*ast.KeyValueExpr); ok && types.ExprString(field.Key) == "Kind" {
					kinds = append(kinds, s.texts(field.Value)...)
				}
			}
		})
		if !hasFindings {
			continue
		}
		visit(p, folder, func(s scope, constant *ast.ValueSpec) {
			group, _ := s.declaration.(*ast.GenDecl)
			isKindGroup := group != nil && strings.HasPrefix(group.Doc.Text(), "The kinds of findings")
			for i, value := range constant.Values {
				if isKindGroup || nameOfKind.MatchString(constant.Names[i].Name) {
					kinds = append(kinds, s.texts(value)...)
				}
			}
		})
	}
	visit(p, "clusterstate", func(s scope, call *ast.CallExpr) { // Store.findings gives its kinds a prefix
		if function, ok := s.declaration.(*ast.FuncDecl); ok && function.Name.Name == "findings" && types.ExprString(call.Fun) == "add" {
			kinds = append(kinds, "clusterstate-"+s.texts(call.Args[0])[0])
		}
	})
	slices.Sort(kinds)
	return slices.DeleteFunc(slices.Compact(kinds), func(kind string) bool { return strings.Contains(kind, unknown) })
}

var lowLevel = regexp.MustCompile(`slog\.Level(Debug|Info)\)?$|^"(DEBUG|INFO)"$`)

// isBelowWarning reports whether all values of a level are known to be lower.
func (s scope) isBelowWarning(level ast.Expr) bool {
	values := []ast.Expr{level}
	if name, ok := level.(*ast.Ident); ok {
		values = assignments(s.declaration, name.Name)
	}
	return len(values) > 0 && !slices.ContainsFunc(values, func(value ast.Expr) bool { return !lowLevel.MatchString(types.ExprString(value)) })
}

// texts returns all values of an expression of type string.
func (s scope) texts(expression ast.Expr) (texts []string) {
	switch e := expression.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil && e.Kind == token.STRING {
			return []string{text}
		}
	case *ast.BinaryExpr:
		for _, left := range s.texts(e.X) {
			for _, right := range s.texts(e.Y) {
				texts = append(texts, left+right)
			}
		}
	case *ast.CallExpr:
		if types.ExprString(e.Fun) == "fmt.Sprintf" {
			return withoutVerbs(s.texts(e.Args[0]))
		}
	case *ast.Ident:
		for _, value := range assignments(s.declaration, e.Name) {
			texts = append(texts, scope{s.product, s.folder, without(s.declaration, value, e.Name)}.texts(value)...)
		}
		if texts == nil {
			texts = s.constant(s.folder, e.Name)
		}
	case *ast.SelectorExpr:
		for folder := range s.files {
			if path.Base(folder) == types.ExprString(e.X) {
				texts = append(texts, s.constant(folder, e.Sel.Name)...)
			}
		}
	}
	if texts == nil {
		return []string{unknown}
	}
	return texts
}

// without returns no declaration if a value uses the name to which it is assigned, which would be looked up forever.
func without(declaration ast.Decl, value ast.Expr, name string) ast.Decl {
	for node := range ast.Preorder(value) {
		if used, ok := node.(*ast.Ident); ok && used.Name == name {
			return &ast.GenDecl{}
		}
	}
	return declaration
}

// constant returns the value of a constant of a package, or nothing.
func (p *product) constant(folder, name string) []string {
	for _, file := range p.files[folder] {
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.CONST {
				for _, value := range assignments(group, name) {
					return scope{p, folder, group}.texts(value)
				}
			}
		}
	}
	return nil
}

// assignments returns the values that a declaration gives to a name. A parameter has its type as a value, which is unknown.
func assignments(declaration ast.Decl, name string) (values []ast.Expr) {
	add := func(target ast.Expr, i int, sources []ast.Expr) {
		if id, ok := target.(*ast.Ident); ok && id.Name == name && len(sources) > 0 {
			values = append(values, sources[min(i, len(sources)-1)])
		}
	}
	for node := range ast.Preorder(declaration) {
		switch n := node.(type) {
		case *ast.AssignStmt:
			for i, target := range n.Lhs {
				if n.Tok != token.ADD_ASSIGN { // it keeps the beginning
					add(target, i, n.Rhs)
				}
			}
		case *ast.ValueSpec:
			for i, target := range n.Names {
				add(target, i, n.Values)
			}
		case *ast.Field:
			for _, target := range n.Names {
				add(target, 0, []ast.Expr{n.Type})
			}
		}
	}
	return values
}

func withoutVerbs(formats []string) (texts []string) {
	for _, format := range formats {
		texts = append(texts, formatVerb.ReplaceAllString(format, unknown))
	}
	return texts
}
