// Command hearsay-gen generates Go types with codecs from protobuf schemas. It needs no
// protoc.
//
// Usage:
//
//	hearsay-gen -schema DIR -out DIR [-I DIR]... [-M file.proto=import/path;name]... [-tests=false]
//	            [-baseline DIR] [-accept NAME]...
//	hearsay-gen -protos DIR
//
// It reads all .proto files below the schema directory. The code for app/v1/service.proto is
// written to the directory app/v1 below the output directory. Each message has two files:
// service_state.hearsay.go with the type and its codec, and service_state.hearsay_test.go
// with a test and a fuzz target.
//
// Imports are found in the schema directory, and then in the directories of -I, whose files get no code. If a field has
// one of their types, -M names the package with its code. A package below the output directory is generated too.
//
// The Go package of a .proto file is, in this order: the flag -M, hearsay's option go_package, the directory
// to which the code is written if that is in a module, protobuf's option go_package.
//
// A schema may import hearsay's options and messages, and protobuf's files. The generator contains them. The flag
// -protos writes hearsay's files to a directory, for editors, and for protoc and buf with the plugin protoc-gen-hearsay.
//
// All of proto3 is supported, as is the equivalent subset of edition 2023.
// Custom options are ignored, and so are services without the option calls. The types of the
// well-known files are in package wire. If a schema has errors, hearsay-gen reports the first 20 as
// file:line:col: message, and writes nothing.
//
// hearsay-gen compares the schema with the one in the code that it replaces, or with the generated code in the directory of
// -baseline. It refuses a change that breaks a cluster in which both versions run or its JSON clients, loses the values of
// a map, or gives a Go name to another declaration, and then writes nothing. -accept allows an intended change.
//
// In each directory that it writes to, hearsay-gen removes the files of deleted messages. It
// never changes a file that it did not generate.
//
// To use it in your module:
//
//	go get -tool github.com/hearsay-gossip/hearsay/cmd/hearsay-gen
//
//	//go:generate go tool hearsay-gen -schema schema -out gen
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/errortext"
	"github.com/hearsay-gossip/hearsay/internal/codegen"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

const usage = `Usage: hearsay-gen -schema DIR -out DIR [-I DIR]... [-M file.proto=import/path;name]... [-tests=false]
                   [-baseline DIR] [-accept NAME]...
       hearsay-gen -protos DIR

Generates Go types with codecs from .proto files, and typed APIs for member state,
cluster state, calls, topics and maps. Refuses changes that break a rolling upgrade.

`

func main() {
	os.Exit(run(os.Args[1:], os.Stderr))
}

// run executes the command and returns its exit status: 1 for an invalid or refused schema or an
// error with files, 2 for invalid arguments.
func run(args []string, stderr io.Writer) int {
	c, err := parseArgs(args, stderr)
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	if err != nil {
		return 2
	}
	if err := c.run(); err != nil {
		fmt.Fprintln(stderr, err)
		return 1
	}
	return 0
}

// command holds the parsed arguments.
type command struct {
	schema, out string
	protos      string
	imports     []string
	options     codegen.Options
}

// attached matches a flag that its value follows directly, as in protoc.
var attached = regexp.MustCompile(`^(-[IM])([^=])`)

func parseArgs(args []string, stderr io.Writer) (*command, error) {
	c := &command{}
	flags := flag.NewFlagSet("hearsay-gen", flag.ContinueOnError)
	flags.StringVar(&c.schema, "schema", "", "`directory` with the .proto files; their imports are relative to it")
	flags.StringVar(&c.out, "out", "", "output `directory` for Go files, with the same subdirectories as the schema")
	flags.StringVar(&c.protos, "protos", "", "only write hearsay's .proto files to this `directory`")
	flags.BoolVar(&c.options.Tests, "tests", true, "generate a test file for each message")
	check := &c.options.Check
	check.Report = func(p codegen.Problem) { fmt.Fprintln(stderr, c.located(p)) }
	flags.Func("baseline", "compare the schema with the generated code in this `directory`, instead of that in -out", check.SetBaseline)
	flags.Func("accept", "allow breaking changes of the field, type, rpc, service or package with this full `name` (repeatable)", check.Accept)
	flags.Func("I", "`directory` with imported .proto files that get no code (repeatable)", func(s string) error {
		c.imports = append(c.imports, filepath.SplitList(s)...)
		return nil
	})
	flags.Func("M", "Go package of a .proto file, as `file.proto=import/path;name` (repeatable)", func(s string) error {
		file, pkg, ok := strings.Cut(s, "=")
		if !ok {
			return errors.New("want file.proto=import/path;name")
		}
		return c.options.SetPackage(file, pkg)
	})
	help := bytes.NewBufferString(usage)
	flags.SetOutput(help)
	flags.PrintDefaults()
	flags.SetOutput(stderr)
	flags.Usage = func() { fmt.Fprint(stderr, help) }
	// The manual of 0.6 shows these flags. They have no effect, and are not in the help.
	flags.Bool("strict", false, "")
	flags.String("presence", "", "")

	args = slices.Clone(args)
	for i, arg := range args {
		args[i] = attached.ReplaceAllString(strings.Replace(arg, "--proto_path", "-I", 1), "$1=$2")
	}
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	switch {
	case flags.NArg() > 0:
		return nil, misuse(flags, fmt.Sprintf("unexpected argument %q", flags.Arg(0)))
	case c.protos != "" && (c.schema != "" || c.out != ""):
		return nil, misuse(flags, "-protos cannot be combined with -schema and -out")
	case c.protos != "":
	case c.schema == "":
		return nil, misuse(flags, "-schema is missing")
	case c.out == "":
		return nil, misuse(flags, "-out is missing")
	}
	return c, nil
}

func misuse(flags *flag.FlagSet, message string) error {
	fmt.Fprintf(flags.Output(), "hearsay-gen: %s\n", message)
	flags.Usage()
	return errors.New(message)
}

func (c *command) run() error {
	if c.protos == "" {
		return c.generate()
	}
	if err := codegen.WriteProtos(c.protos); err != nil {
		return fmt.Errorf("hearsay-gen: %w", err)
	}
	return nil
}

func (c *command) generate() error {
	c.options.Root, c.options.HasCode = codegen.FolderPath(c.out), codegen.CodeFinder()
	c.options.Check.Out = c.out
	for _, folder := range c.imports {
		if err := c.addImports(folder); err != nil {
			return fmt.Errorf("hearsay-gen: -I: %w", err)
		}
	}
	root := smallfile.Folder(c.schema, codegen.MaxFileBytes)
	files, err := codegen.Generate(root, c.options)
	if problems, ok := errors.AsType[codegen.Problems](err); ok {
		return errors.New(errortext.Lines(len(problems), func(i int) string { return c.located(problems[i]).String() }))
	}
	if errors.Is(err, codegen.ErrRefused) {
		return fmt.Errorf("hearsay-gen: %w", err)
	}
	if err != nil {
		return fmt.Errorf("hearsay-gen: schema directory %s: %w", c.schema, err)
	}
	if err := codegen.Write(c.out, files); err != nil {
		return fmt.Errorf("hearsay-gen: nothing was written: %w", err)
	}
	return nil
}

// addImports adds a folder of -I, which may be inside the schema folder.
func (c *command) addImports(folder string) error {
	_, readErr := os.ReadDir(folder)
	from, fromErr := filepath.Abs(c.schema)
	to, toErr := filepath.Abs(folder)
	if relative, err := filepath.Rel(from, to); err == nil {
		c.options.Skipped = append(c.options.Skipped, filepath.ToSlash(relative))
	}
	c.options.Imports = append(c.options.Imports, smallfile.Folder(folder, codegen.MaxFileBytes))
	return errors.Join(readErr, fromErr, toErr)
}

// located returns a problem with a file name relative to the current folder, so that editors find the file.
func (c *command) located(p codegen.Problem) codegen.Problem {
	for _, folder := range append([]string{c.schema}, c.imports...) {
		file := filepath.Join(folder, filepath.FromSlash(p.File))
		if _, err := os.Stat(file); err == nil {
			p.File = file
			break
		}
	}
	return p
}
