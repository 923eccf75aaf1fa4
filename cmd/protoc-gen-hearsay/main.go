// Command protoc-gen-hearsay is a plugin for protoc and buf that generates Go types with
// codecs. It generates the same code as hearsay-gen, which needs neither tool.
//
// Usage:
//
//	hearsay-gen -protos third_party
//	protoc -I schema -I third_party --hearsay_out=gen --hearsay_opt=paths=source_relative app/v1/service.proto
//
// or in buf.gen.yaml:
//
//	plugins:
//	  - local: protoc-gen-hearsay
//	    out: gen
//	    opt: paths=source_relative
//
// The options are separated by commas. paths, module and M are options of protoc-gen-go:
//
//	paths=source_relative        write to the directories of the .proto files
//	paths=import                 write to the directories of the import paths (default)
//	module=example.test/app      omit this prefix of import paths from directories
//	Mfile.proto=import/path;name Go package of a .proto file
//	tests=false                  generate no test files
//	baseline=gen                 compare the schema with the generated code in this directory
//	accept=app.v1.Control.bans   allow breaking changes of this name (repeatable)
//
// The Go package of a .proto file is, in this order: the option M, hearsay's option
// go_package, protobuf's option go_package. Pass all files of one Go package
// together, as protoc and buf do with the files of a directory.
//
// The plugin refuses a breaking change since the code that it replaces. It is not told its output directory, so it looks
// for that code where its import path leads, or else below the current directory.
//
// Unlike hearsay-gen, protoc does not remove the files of deleted messages, and it
// overwrites any file. Use the output directory only for generated code.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/hearsay-gossip/hearsay/internal/basics/release"
	"github.com/hearsay-gossip/hearsay/internal/codegen"
)

func main() {
	if len(os.Args) > 1 {
		os.Exit(explain(os.Args[1], os.Stdout, os.Stderr))
	}
	if err := run(os.Stdin, os.Stdout, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, "protoc-gen-hearsay:", err)
		os.Exit(1)
	}
}

const help = `protoc-gen-hearsay is a plugin for protoc and buf, which run it without arguments.

  hearsay-gen -protos third_party
  protoc -I schema -I third_party --hearsay_out=gen --hearsay_opt=paths=source_relative app/v1/service.proto

Options, separated by commas:
  paths=source_relative        write to the folders of the .proto files
  paths=import                 write to the folders of the import paths (default)
  module=example.test/app      omit this prefix of import paths from folders
  Mfile.proto=import/path;name Go package of a .proto file
  tests=false                  generate no test files
  baseline=gen                 compare the schema with the generated code in this directory
  accept=app.v1.Control.bans   allow breaking changes of this name (repeatable)

It refuses changes that break a rolling upgrade. Without baseline, it looks for the earlier code
where its import path leads, or else below the current directory.

hearsay-gen generates the same code without protoc and buf.
`

// explain handles a command-line argument, which protoc and buf never pass. It returns the
// exit status.
func explain(arg string, stdout, stderr io.Writer) int {
	switch strings.TrimLeft(arg, "-") {
	case "h", "help":
		fmt.Fprint(stdout, help)
		return 0
	case "version":
		version := "(unknown)"
		if build, ok := debug.ReadBuildInfo(); ok {
			version = release.Version(build.Main.Version)
		}
		fmt.Fprintln(stdout, "protoc-gen-hearsay", version)
		return 0
	}
	fmt.Fprintf(stderr, "protoc-gen-hearsay: unexpected argument %q: protoc and buf run this plugin without arguments, see -h\n", arg)
	return 2
}

// run answers the request on stdin. Errors in the schema are part of the answer. run
// returns an error only if it cannot communicate with protoc.
func run(stdin io.Reader, stdout, stderr io.Writer) error {
	raw, err := io.ReadAll(stdin)
	if err != nil {
		return err
	}
	request := new(pluginpb.CodeGeneratorRequest)
	if err := proto.Unmarshal(raw, request); err != nil {
		return fmt.Errorf("the standard input is not a protoc request: %w", err)
	}
	raw, err = proto.Marshal(answer(request, stderr))
	if err != nil {
		return err
	}
	_, err = stdout.Write(raw)
	return err
}

// answer generates the requested files. It writes breaking changes to stderr, because a response has no warnings.
func answer(request *pluginpb.CodeGeneratorRequest, stderr io.Writer) *pluginpb.CodeGeneratorResponse {
	response := &pluginpb.CodeGeneratorResponse{
		SupportedFeatures: proto.Uint64(uint64(pluginpb.CodeGeneratorResponse_FEATURE_PROTO3_OPTIONAL | pluginpb.CodeGeneratorResponse_FEATURE_SUPPORTS_EDITIONS)),
		MinimumEdition:    proto.Int32(int32(descriptorpb.Edition_EDITION_PROTO2)),
		MaximumEdition:    proto.Int32(int32(descriptorpb.Edition_EDITION_2023)),
	}
	options, err := parseParameter(request.GetParameter())
	options.Check.Report = func(p codegen.Problem) { fmt.Fprintln(stderr, p) }
	var files []codegen.File
	if err == nil {
		files, err = codegen.GenerateRequest(request, options)
	}
	if err != nil {
		message := err.Error()
		if _, ok := errors.AsType[codegen.Problems](err); ok {
			// protoc writes the name of the plugin before the message. Editors recognize
			// a position only at the beginning of a line.
			message = "errors in the schema:\n" + message
		}
		response.Error = proto.String(message)
		return response
	}
	for _, file := range files {
		response.File = append(response.File, &pluginpb.CodeGeneratorResponse_File{
			Name: proto.String(file.Path), Content: proto.String(string(file.Content)),
		})
	}
	return response
}

func parseParameter(parameter string) (codegen.Options, error) {
	options := codegen.Options{Tests: true}
	options.ByImportPath = true
	options.Check.Out = "."
	for option := range strings.SplitSeq(parameter, ",") {
		if option == "" {
			continue
		}
		name, value, _ := strings.Cut(option, "=")
		if err := setOption(&options, name, value); err != nil {
			return options, fmt.Errorf("option %q: %w", option, err)
		}
	}
	if options.Module != "" && !options.ByImportPath {
		return options, errors.New("the option module requires paths=import")
	}
	return options, nil
}

func setOption(options *codegen.Options, name, value string) (err error) {
	file, isPackage := strings.CutPrefix(name, "M")
	switch {
	case name == "paths" && (value == "import" || value == "source_relative"):
		options.ByImportPath = value == "import"
	case name == "paths":
		return errors.New("want paths=import or paths=source_relative")
	case name == "module":
		options.Module = strings.TrimSuffix(value, "/")
	case name == "tests":
		if options.Tests, err = strconv.ParseBool(value); err != nil {
			return errors.New("want tests=true or tests=false")
		}
	case name == "strict" || name == "presence": // the manual of 0.6 shows them; they have no effect
	case name == "baseline":
		return options.Check.SetBaseline(value)
	case name == "accept":
		return options.Check.Accept(value)
	case isPackage:
		return options.SetPackage(file, value)
	default:
		return errors.New("unknown option: want paths, module, tests, baseline, accept or M")
	}
	return nil
}
