package codegen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/schema"
)

// Schema is a set of valid .proto files. The generator may not support them.
type Schema struct {
	// files are the files to generate code for, sorted by path.
	files []protoreflect.FileDescriptor
	// isHearsays: it is hearsay's own schema, and not another one with copies of its files.
	isHearsays bool
}

// Parse reads the named .proto files from fsys, or all files if none are named. Imports
// are found in fsys, in hearsay's schema and among protobuf's well-known files.
//
// If files are invalid, the error is of type Problems. The returned schema then has the
// valid files, in which Build may find more problems.
func Parse(fsys fs.FS, files ...string) (*Schema, error) {
	if len(files) == 0 {
		var err error
		if files, err = protoFiles(fsys); err != nil {
			return nil, err
		}
	}
	files = slices.DeleteFunc(slices.Sorted(slices.Values(files)), isOptionsFile)
	isOwn := !slices.ContainsFunc(files, func(file string) bool { return !isHearsays(file) })
	scan, err := scanFiles(fsys, files)
	if err != nil {
		return nil, err
	}
	if linked, problems, err := compile(fsys, files...); err == nil && len(problems)+len(scan.problems) == 0 {
		return newSchema(linked, isOwn), nil
	}
	valid, problems, err := compileEach(fsys, files, scan)
	if err != nil {
		return nil, err
	}
	linked, clashes, err := compile(fsys, valid...)
	if err != nil {
		return nil, err
	}
	problems = append(problems, clashes...)
	if len(clashes) > 0 {
		return nil, problems.sorted()
	}
	return newSchema(linked, isOwn), problems.errOrNil()
}

// compileEach compiles each file separately and returns the valid ones. Compiling all
// files together would report fewer problems: the compiler skips files that import an
// invalid one, and stops after the first stage with an error.
func compileEach(fsys fs.FS, files []string, scan *scan) (valid []string, problems Problems, err error) {
	problems = scan.problems
	for _, file := range files {
		_, found, err := compile(fsys, file)
		if err != nil {
			return nil, nil, err
		}
		if len(found) > 0 {
			found = found.with(linkerProblems(fsys, file))
		}
		problems = append(problems, scan.withSyntaxAdvice(scan.withoutMissing(found))...)
		if len(found) == 0 && !slices.ContainsFunc(scan.problems, func(p Problem) bool { return p.File == file }) {
			valid = append(valid, file)
		}
	}
	return valid, problems, nil
}

func newSchema(linked linker.Files, isOwn bool) *Schema {
	s := &Schema{isHearsays: isOwn}
	for _, file := range linked {
		s.files = append(s.files, file)
	}
	return s
}

// searchPath has the files of several folders. The first one with a file wins. It has no copy of a file that the compiler
// contains, because the files of the compiler import each other.
type searchPath []fs.FS

func (p searchPath) Open(name string) (file fs.File, err error) {
	if isBuiltIn(name) {
		return nil, fs.ErrNotExist
	}
	for _, folder := range p {
		if file, err = folder.Open(name); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return file, err
}

// protoFiles lists all .proto files in fsys. It omits copies of protobuf's files, which
// some tools store beside a schema, the side files of macOS and editors, and the skipped folders.
func protoFiles(fsys fs.FS, skipped ...string) ([]string, error) {
	var files []string
	err := fs.WalkDir(fsys, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && path != "." && slices.Contains(skipped, path) {
			return fs.SkipDir
		}
		if err == nil && !entry.IsDir() && entry.Name()[0] != '.' && strings.HasSuffix(path, ".proto") && !isProtobufs(path) {
			files = append(files, path)
		}
		return err
	})
	if err == nil && len(files) == 0 {
		err = errors.New("no .proto file found")
	}
	return files, err
}

// linkerProblems returns the problems that the linker finds in a file, for example
// missing types. The compiler does not run the linker if the file has problems of another
// kind, for example a duplicate field number. A file with syntax errors has no linker
// problems.
func linkerProblems(fsys fs.FS, file string) Problems {
	source, err := open(fsys, file)
	if err != nil {
		return nil
	}
	defer source.Close()
	tree, err := parser.Parse(file, source, reporter.NewHandler(nil))
	if err != nil {
		return nil
	}
	unchecked, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return nil
	}
	resolver := resolverFor(fsys)
	_, found, _ := compileWith(protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		if path == file {
			return protocompile.SearchResult{ParseResult: unchecked}, nil
		}
		return resolver.FindFileByPath(path)
	}), file)
	return found
}

// resolverFor returns a resolver for the files in fsys, hearsay's schema and protobuf's
// files.
func resolverFor(fsys fs.FS) protocompile.Resolver {
	return protocompile.WithStandardImports(&protocompile.SourceResolver{
		Accessor: func(path string) (io.ReadCloser, error) { return open(fsys, path) },
	})
}

// compile links the files. It returns problems if the files are invalid, and an error if
// a file cannot be read.
func compile(fsys fs.FS, files ...string) (linker.Files, Problems, error) {
	return compileWith(resolverFor(fsys), files...)
}

func compileWith(resolver protocompile.Resolver, files ...string) (linker.Files, Problems, error) {
	var found findings
	compiler := protocompile.Compiler{
		Resolver: resolver,
		// With one worker, the order of problems is deterministic.
		MaxParallelism: 1,
		Reporter:       reporter.NewReporter(found.add, nil),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	linked, err := compiler.Compile(context.Background(), files...)
	problems := found.take()
	if len(problems) > 0 {
		return nil, problems, nil
	}
	if placed, ok := errors.AsType[reporter.ErrorWithPos](err); ok {
		return nil, Problems{problemAt(placed)}, nil
	}
	return linked, nil, err
}

// findings collects the problems that the compiler reports. The compiler may return while
// it still parses an import of an invalid file. Later reports are dropped, because each
// import is also compiled separately.
type findings struct {
	mu       sync.Mutex
	problems Problems
}

func (f *findings) add(found reporter.ErrorWithPos) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.problems = append(f.problems, problemAt(found))
	return nil
}

// take returns a copy, which later reports do not change.
func (f *findings) take() Problems {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.problems)
}

func problemAt(found reporter.ErrorWithPos) Problem {
	at := found.GetPosition()
	message := found.Unwrap().Error()
	return Problem{File: at.Filename, Line: at.Line, Column: at.Col, Message: message + remedy(at.Filename, message)}
}

var (
	unknownOption      = regexp.MustCompile(`unknown extension \.?(hearsay\.[\w.]*\w)`)
	unknownOptionField = regexp.MustCompile(`of hearsay\.v1\.\w+Options does not exist`)
	takenNumber        = regexp.MustCompile(`extension with tag 5182[0-4] .* already defined`)
)

// remedy returns the advice that follows a message of the compiler, or "".
func remedy(file, message string) string {
	switch option := unknownOption.FindStringSubmatch(message); {
	case option != nil && strings.Contains(message, "leading dot"):
		return fmt.Sprintf(": write (.%s)", option[1])
	case option != nil:
		return optionRemedy(protoreflect.FullName(option[1]))
	case unknownOptionField.MatchString(message):
		return ": write one of " + strings.Join(annotations(), ", ")
	case strings.Contains(message, "hearsay.v1.StateScope has no value named STATE_SCOPE_CLUSTER"):
		return fmt.Sprintf(": import %q, and write (hearsay.v1.message).state", annotationsFile)
	case takenNumber.MatchString(message):
		return fmt.Sprintf(": import %q instead of %q, and write (hearsay.v1.message).state, (hearsay.v1.field).max_items and so on", annotationsFile, optionsFile)
	case isSameFile(file, message):
		return ": the file is read under two paths: let -schema be the directory at which the paths of the imports begin"
	case message == "invalid character":
		return ": remove it, or replace a typographic quote or a no-break space by the plain one"
	}
	return ""
}

// optionRemedy returns the advice for an unknown extension in hearsay's package. An import helps only if the
// name is right.
func optionRemedy(name protoreflect.FullName) string {
	all := annotations()
	for _, option := range all {
		switch {
		case strings.HasPrefix(option, "("+string(name)+")"):
			return fmt.Sprintf(": add import %q;", annotationsFile)
		case !strings.HasSuffix(option, ")."+string(name.Name())):
		case slices.Contains([]protoreflect.Name{optionCalls, optionMerge, optionBy, optionExpires}, name.Name()):
			return fmt.Sprintf(": with %q, write %s", annotationsFile, option)
		case name.Parent() == optionsPackage:
			return fmt.Sprintf(": add import %q; or, with %q, write %s", optionsFile, annotationsFile, option)
		default:
			return ": write " + option
		}
	}
	return fmt.Sprintf(": hearsay has no such option: with %q, write one of %s", annotationsFile, strings.Join(all, ", "))
}

// isSameFile reports whether a message says that a symbol is also defined in a file whose path ends like this one.
func isSameFile(file, message string) bool {
	_, other, ok := strings.Cut(message, " already defined at ")
	other, _, _ = strings.Cut(other, ":")
	return ok && (strings.HasSuffix(file, "/"+other) || strings.HasSuffix(other, "/"+file))
}

// open opens a .proto file by its import path.
func open(fsys fs.FS, path string) (io.ReadCloser, error) {
	if isOptionsFile(path) {
		return schema.FS.Open(path)
	}
	file, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) {
		return schema.FS.Open(path)
	}
	return file, err
}
