package messages

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/data/messagejson"
	"github.com/hearsay-gossip/hearsay/internal/operate/topics"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// Method is an rpc of a schema, or a method for plain bytes.
type Method struct {
	// Name is what members call, such as app.v1.Cache/Drop.
	Name string
	// Request and Response are nil for plain bytes.
	Request, Response *messagejson.Type

	hasStream bool
}

// Schema has the rpcs and topics in the agent's .proto files. The zero value has none. It implements admin.Converter, and is safe
// for concurrent use.
type Schema struct {
	methods map[string]Method
	topics  map[string]topics.Topic
}

// Load reads the .proto files below a folder. Their imports are relative to it.
func Load(dir string) (Schema, error) {
	if _, err := os.ReadDir(dir); err != nil {
		return Schema{}, fmt.Errorf("%w: give the directory with the .proto files", err)
	}
	s, err := parse(smallfile.Folder(dir, maxFileBytes))
	if found, ok := errors.AsType[problems](err); ok {
		return Schema{}, found.in(dir)
	}
	if err != nil {
		return Schema{}, fmt.Errorf("%s: %w", dir, err)
	}
	return s, nil
}

// Hash returns a text that changes with the files that Load reads. It leaves errors to Load.
func Hash(dir string) string {
	folder, hash := smallfile.Folder(dir, maxFileBytes), sha256.New()
	names, _ := protoFiles(folder)
	for _, name := range names {
		content, _ := fs.ReadFile(folder, name)
		fmt.Fprintf(hash, "%q %q\n", name, content)
	}
	return string(hash.Sum(nil))
}

func parse(folder fs.FS) (Schema, error) {
	files, err := compile(folder)
	if err != nil {
		return Schema{}, err
	}
	sets := make(map[string]string) // by file
	typeOf := func(message protoreflect.MessageDescriptor) *messagejson.Type {
		file := message.ParentFile().Path()
		if _, ok := sets[file]; !ok {
			sets[file] = descriptorSet(files, message)
		}
		return messagejson.NewType(sets[file], string(message.FullName()))
	}
	s := Schema{make(map[string]Method), make(map[string]topics.Topic)}
	for name, rpc := range rpcsOf(files) {
		s.methods[name] = Method{name, typeOf(rpc.Input()), typeOf(rpc.Output()), rpc.IsStreamingClient() || rpc.IsStreamingServer()}
	}
	declared, err := topicsOf(files)
	if err != nil {
		return Schema{}, err
	}
	for name, message := range declared {
		s.topics[name] = topics.Typed(name, typeOf(message))
	}
	if len(s.methods)+len(s.topics) == 0 {
		return Schema{}, errors.New("no file has a service with an rpc, or a topic: add one, or omit the schema")
	}
	return s, nil
}

// Find returns the methods that a name stands for: an rpc, all rpcs of a service, or else a method for plain bytes. It
// refuses a name that is probably meant for an rpc, because its handler would get protobuf instead of JSON, or no call.
func (s Schema) Find(name string) ([]Method, error) {
	var found []Method
	var meant []string
	service, _, _ := strings.Cut(name, "/")
	for _, full := range slices.Sorted(maps.Keys(s.methods)) {
		switch own, _, _ := strings.Cut(full, "/"); {
		case name == full, name == own:
			found = append(found, s.methods[full])
		case strings.EqualFold(service, own), strings.EqualFold(name, own+"."+full[len(own)+1:]), strings.HasSuffix(full, "."+name),
			isSamePackage(service, own) && name == service+full[len(own):]: // the rpc of a misspelled service
			meant = append(meant, full)
		}
	}
	switch {
	case found == nil && meant != nil:
		return nil, fmt.Errorf("the schema has no such rpc: write %s", strings.Join(meant, " or "))
	case found == nil:
		return []Method{{Name: name}}, nil
	}
	for _, m := range found {
		if err := m.check(); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// isSamePackage reports whether the full names of two services have a package, and the same one.
func isSamePackage(a, b string) bool {
	end := strings.LastIndex(a, ".")
	return end >= 0 && end == strings.LastIndex(b, ".") && a[:end] == b[:end]
}

// check returns the reason why a member cannot handle an rpc.
func (m Method) check() error {
	requestSet, requestName := m.Request.ProtoDescriptor()
	responseSet, responseName := m.Response.ProtoDescriptor()
	size := len(m.Name) + len(requestName) + len(responseName) + len(requestSet) + 32 // with tags and lengths
	if responseSet != requestSet {
		size += len(responseSet)
	}
	switch {
	case m.hasStream:
		return fmt.Errorf("%s has a stream, but a call has one request and one response: handle only the other rpcs, each by its name", m.Name)
	case size > hearsay.MaxCallBytes:
		return fmt.Errorf("the description of %s has %d bytes, and callers can read %d: move its messages to a directory of their own", m.Name, size, hearsay.MaxCallBytes)
	}
	return nil
}

// Topic returns a topic of the schema, or else one of plain bytes.
func (s Schema) Topic(name string) topics.Topic {
	if t, ok := s.topics[name]; ok {
		return t
	}
	return topics.Plain(name)
}

// Describe implements admin.Converter.
func (s Schema) Describe(name string) (admin.Method, bool) {
	m, ok := s.methods[name]
	if !ok || m.hasStream {
		return admin.Method{}, false
	}
	requestSet, requestName := m.Request.ProtoDescriptor()
	responseSet, responseName := m.Response.ProtoDescriptor()
	return admin.Method{
		Name: name, RequestType: requestName, ResponseType: responseName,
		RequestSchema: []byte(requestSet), ResponseSchema: []byte(responseSet),
	}, true
}

// Conversions implements admin.Converter.
func (Schema) Conversions(m admin.Method) (request, response func([]byte) ([]byte, error)) {
	request = messagejson.NewType(string(m.RequestSchema), m.RequestType).Encode
	response = messagejson.NewType(string(m.ResponseSchema), m.ResponseType).Decode
	return request, response
}
