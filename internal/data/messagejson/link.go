package messagejson

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hearsay-gossip/hearsay/internal/data/dynamic"
)

// Package protodesc expects the output of a compiler. This file first refuses the schemas for which it would exit, or take hours
// or gigabytes.

// builtIn are the files that descriptions omit. A description cannot define their types again: package protojson
// recognizes them by name, and panics if they have other fields.
var builtIn = []protoreflect.FileDescriptor{
	anypb.File_google_protobuf_any_proto,
	descriptorpb.File_google_protobuf_descriptor_proto,
	durationpb.File_google_protobuf_duration_proto,
	emptypb.File_google_protobuf_empty_proto,
	fieldmaskpb.File_google_protobuf_field_mask_proto,
	structpb.File_google_protobuf_struct_proto,
	timestamppb.File_google_protobuf_timestamp_proto,
	wrapperspb.File_google_protobuf_wrappers_proto,
}

const (
	// maxImportPaths limits the chains of public imports. Package protodesc follows each, and their number can double with each file.
	maxImportPaths = 1 << 20
	// maxOneofCases limits the work for one record of a message, because setting a case clears all others.
	maxOneofCases = 1000
)

// link returns the types of an encoded FileDescriptorSet.
func link(set string) (_ *dynamicpb.Types, err error) {
	defer catch(&err)
	var decoded descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal([]byte(set), &decoded); err != nil {
		return nil, err
	}
	files := new(protoregistry.Files)
	for _, file := range builtIn {
		_ = files.RegisterFile(file) // they differ
	}
	paths := importPaths{public: make(map[string]int)}
	for _, raw := range decoded.GetFile() {
		if _, err := files.FindFileByPath(raw.GetName()); err == nil {
			continue
		}
		if err := paths.add(raw); err != nil {
			return nil, err
		}
		if err := checkFile(raw); err != nil {
			return nil, err
		}
		raw.Service = nil // JSON does not need them, so they need no limits
		file, err := protodesc.NewFile(raw, files)
		if err != nil {
			return nil, err
		}
		if err := files.RegisterFile(file); err != nil {
			return nil, err
		}
	}
	return dynamicpb.NewTypes(files), nil
}

// importPaths counts the chains of imports that package protodesc follows.
type importPaths struct {
	// public has the number of chains of public imports that begin at each file.
	public map[string]int
	total  int
}

func (p *importPaths) add(file *descriptorpb.FileDescriptorProto) error {
	isPublic := make(map[int]bool)
	for _, i := range file.GetPublicDependency() {
		isPublic[int(i)] = true
	}
	for i, imported := range file.GetDependency() {
		count := 1 + p.public[imported]
		p.total += count
		if p.total > maxImportPaths {
			return errors.New("it has too many public imports")
		}
		if isPublic[i] {
			p.public[file.GetName()] += count
		}
	}
	return nil
}

// errName is for a name that other names begin with, so that its length multiplies.
var errName = errors.New("a name is malformed or too long")

func checkFile(file *descriptorpb.FileDescriptorProto) error {
	if file.GetSyntax() == "editions" && file.GetEdition() < descriptorpb.Edition_EDITION_2023 {
		return fmt.Errorf("%v is not an edition", file.GetEdition())
	}
	if file.GetPackage() == "" {
		return checkMessages("", file.GetMessageType())
	}
	if !dynamic.IsName(file.GetPackage()) {
		return errName
	}
	return checkMessages(file.GetPackage()+".", file.GetMessageType())
}

func checkMessages(prefix string, messages []*descriptorpb.DescriptorProto) error {
	for _, message := range messages {
		name := prefix + message.GetName()
		if !dynamic.IsName(name) {
			return errName
		}
		if largestOneof(message) > maxOneofCases {
			return fmt.Errorf("a oneof of %s has more than %d cases", name, maxOneofCases)
		}
		if err := checkMessages(name+".", message.GetNestedType()); err != nil {
			return err
		}
	}
	return nil
}

func largestOneof(message *descriptorpb.DescriptorProto) (largest int) {
	cases := make(map[int32]int)
	for _, f := range message.GetField() {
		if f.OneofIndex != nil {
			cases[*f.OneofIndex]++
			largest = max(largest, cases[*f.OneofIndex])
		}
	}
	return largest
}
