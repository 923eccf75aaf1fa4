package codegen

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
)

// change is a difference between two versions of a schema that matters if both run in one cluster.
type change struct {
	// name is the name by which the change is accepted, and at is where it is reported.
	name protoreflect.FullName
	at   protoreflect.Descriptor

	what, effect, safeWay string
	// isNote marks a change that needs care, but breaks nothing by itself.
	isNote bool
}

// selfName follows the name of a message, an enum or a service in a change that is not about one of its parts. To accept the plain
// name would hide the changes of those too.
const selfName = "self"

func (c change) isWithin(name protoreflect.FullName) bool {
	return strings.HasPrefix(string(c.name)+".", string(name)+".")
}

// version has the declarations of the current schema.
type version struct {
	// packages are the Go packages to write.
	packages []*Package
	// generated are the files that get code.
	generated []protoreflect.FileDescriptor
	// byName also has the declarations of their imports.
	byName map[protoreflect.FullName]protoreflect.Descriptor
}

func newVersion(schema *Schema, model *Model) version {
	v := version{packages: model.Packages, byName: map[protoreflect.FullName]protoreflect.Descriptor{}}
	for _, file := range protoset.Closure(schema.files) {
		if slices.ContainsFunc(model.Packages, func(pkg *Package) bool { return slices.Contains(pkg.Sources, file.Path()) }) {
			v.generated = append(v.generated, file)
		}
		for _, d := range declarations(file) {
			v.byName[d.FullName()] = d
		}
	}
	return v
}

// file returns the current version of a file that gets code, or nil.
func (v version) file(path string) protoreflect.FileDescriptor {
	for _, file := range v.generated {
		if file.Path() == path {
			return file
		}
	}
	return nil
}

// declarations returns the services of files, and their messages and enums at any depth.
func declarations(files ...protoreflect.FileDescriptor) []protoreflect.Descriptor {
	var all []protoreflect.Descriptor
	var addTypes func(in container)
	addTypes = func(in container) {
		for d := range each(in.Enums()) {
			all = append(all, d)
		}
		for d := range each(in.Messages()) {
			if !d.IsMapEntry() {
				all = append(all, d)
				addTypes(d)
			}
		}
	}
	for _, file := range files {
		addTypes(file)
		for d := range each(file.Services()) {
			all = append(all, d)
		}
	}
	return all
}

// role is the use of a declaration whose name identifies it on the wire.
type role string

const (
	noRole           role = ""
	roleMemberState  role = "member state"
	roleClusterState role = "cluster state"
	roleService      role = "service"
)

func roleOf(d protoreflect.Descriptor) role {
	switch d := d.(type) {
	case protoreflect.MessageDescriptor:
		switch optionOf[protoreflect.EnumNumber](d, optionState) {
		case scopeMember:
			return roleMemberState
		case scopeCluster:
			return roleClusterState
		}
	case protoreflect.ServiceDescriptor:
		if optionOf[bool](d, optionCalls) && d.Methods().Len() > 0 {
			return roleService
		}
	}
	return noRole
}

// comparison is the state of compareSchemas.
type comparison struct {
	current version
	// earlier has the declarations of the baseline.
	earlier map[protoreflect.FullName]protoreflect.Descriptor
	// stored has the name of a sharded map for each message of the baseline that one stores.
	stored map[protoreflect.FullName]string
	// added are the declarations that the baseline lacks.
	added    []protoreflect.Descriptor
	compared map[typePair]bool
	changes  []change
}

// compareSchemas returns the changes from the packages of a baseline to the current version. A declaration of the replaced
// packages that is missing now was removed. One of the others may still exist elsewhere.
//
// It compares all messages and enums, and not only those that state and rpcs refer to: a program can pass any message
// to hearsay.NewMethod, or keep it in a sharded map.
func compareSchemas(replaced, others []baselinePackage, current version) []change {
	replacedFiles := sourcesOf(replaced)
	c := &comparison{current: current, earlier: map[protoreflect.FullName]protoreflect.Descriptor{}, compared: map[typePair]bool{}}
	var earlier []protoreflect.Descriptor
	for _, old := range declarations(slices.Concat(replacedFiles, sourcesOf(others))...) {
		if c.earlier[old.FullName()] == nil { // a file that has moved leaves stale code behind
			c.earlier[old.FullName()] = old
			earlier = append(earlier, old)
		}
	}
	c.added = slices.DeleteFunc(declarations(current.generated...), func(d protoreflect.Descriptor) bool {
		return c.earlier[d.FullName()] != nil
	})
	c.stored = storedMessages(earlier)
	for _, old := range earlier {
		isReplaced := slices.Contains(replacedFiles, old.ParentFile())
		switch now := current.byName[old.FullName()]; {
		case now == nil:
			c.missing(old, isReplaced)
		case isReplaced || current.file(now.ParentFile().Path()) != nil:
			c.declaration(old, now)
		}
		c.topic(old, isReplaced)
		c.shardedMap(old, isReplaced)
	}
	c.newMaps(earlier)
	for _, pkg := range replaced {
		c.goNames(pkg)
	}
	for i, found := range c.changes {
		if current.byName[found.name] != nil {
			c.changes[i].name = found.name.Append(selfName)
		}
	}
	return c.changes
}

func (c *comparison) add(found change) { c.changes = append(c.changes, found) }

// declaration compares two declarations of one name.
func (c *comparison) declaration(old, now protoreflect.Descriptor) {
	switch was, is := roleOf(old), roleOf(now); {
	case was != noRole && is == noRole:
		c.lost(old, now, "is no longer declared as such")
	case was != noRole && was != is:
		c.lost(old, now, "becomes "+string(is))
	case was == roleService:
		c.service(old.(protoreflect.ServiceDescriptor), now.(protoreflect.ServiceDescriptor))
	case was == roleClusterState:
		c.fields(old.(protoreflect.MessageDescriptor), now.(protoreflect.MessageDescriptor), clusterEncoding)
	case was == roleMemberState:
		c.slots(old.(protoreflect.MessageDescriptor), now.(protoreflect.MessageDescriptor))
		c.contents(old, now)
	default:
		c.contents(old, now)
	}
}

// missing handles a declaration whose name the schema no longer has.
func (c *comparison) missing(old protoreflect.Descriptor, isReplaced bool) {
	_, isMessage := old.(protoreflect.MessageDescriptor)
	switch now, hasRole := c.renamed(old, isReplaced), roleOf(old) != noRole; {
	case hasRole && now != nil:
		c.lost(old, now, fmt.Sprintf("is renamed to %s", now.FullName()))
	case hasRole && isReplaced:
		c.lost(old, old.ParentFile(), "is removed")
	case isMessage && now != nil && len(partNames(old)) > 0:
		c.add(change{
			name: old.FullName(), at: now, what: fmt.Sprintf("message %s is renamed to %s", old.FullName(), now.FullName()),
			effect:  "none for fields and rpcs, but a google.protobuf.Any and the export of a sharded map cannot be read under another name",
			safeWay: "keep the name if the message is the value of either",
			isNote:  true,
		})
		// No field or rpc may lead to it, if a program passes it to hearsay.NewMethod or sharded.StartMap.
		if old.Name() == now.Name() || keepsParts(now, old) {
			c.contents(old, now)
		}
	}
}

// renamed returns the added declaration that seems to be old under another name, or nil. If old may belong to
// another schema, only its package can differ.
func (c *comparison) renamed(old protoreflect.Descriptor, isReplaced bool) (similar protoreflect.Descriptor) {
	for _, now := range c.added {
		hasName := old.Name() == now.Name()
		if !hasName && !isReplaced {
			continue
		}
		switch hasParts := keepsParts(old, now); {
		case !hasName && !hasParts || roleOf(old) != roleOf(now):
		case hasName && hasParts:
			return now
		case isReplaced && (hasName || similar == nil):
			similar = now
		}
	}
	return similar
}

// keepsParts reports whether now has the names of all fields or rpcs of old.
func keepsParts(old, now protoreflect.Descriptor) bool {
	kept := partNames(now)
	return !slices.ContainsFunc(partNames(old), func(name protoreflect.Name) bool { return !slices.Contains(kept, name) })
}

func partNames(d protoreflect.Descriptor) (names []protoreflect.Name) {
	switch d := d.(type) {
	case protoreflect.MessageDescriptor:
		for field := range each(d.Fields()) {
			names = append(names, field.Name())
		}
	case protoreflect.ServiceDescriptor:
		for rpc := range each(d.Methods()) {
			names = append(names, rpc.Name())
		}
	}
	return names
}

const effectOfLostMethod = "a method is identified by its package, service and name, so calls of old members find no handler on upgraded ones"

// lost reports a state message or a service that members of the old version will not find.
func (c *comparison) lost(old, at protoreflect.Descriptor, how string) {
	found := change{name: old.FullName(), at: at, what: fmt.Sprintf("%s %s %s", roleOf(old), old.FullName(), how)}
	switch roleOf(old) {
	case roleMemberState:
		found.effect = "state is identified by its full name and scope, so old and upgraded members do not see each other's values"
		found.safeWay = "keep the message and publish it until no member reads it; add a successor under another name"
	case roleClusterState:
		found.effect = "state is identified by its full name and scope, so upgraded members do not see the stored values, which stay on every member"
		found.safeWay = "keep the message until its values are copied or removed; add a successor under another name"
	default:
		found.effect = effectOfLostMethod
		found.safeWay = "keep the service with its option calls, and handle it until no member calls it; add a successor under another name"
	}
	c.add(found)
}

func (c *comparison) service(old, now protoreflect.ServiceDescriptor) {
	for was := range each(old.Methods()) {
		is := now.Methods().ByName(was.Name())
		if is == nil {
			c.add(change{
				name: was.FullName(), at: now, what: fmt.Sprintf("rpc %s is removed or renamed", was.FullName()),
				effect:  effectOfLostMethod,
				safeWay: "keep the rpc and handle it until no member calls it; add a successor under another name",
			})
			continue
		}
		c.payload(is, "request", was.Input(), is.Input())
		c.payload(is, "response", was.Output(), is.Output())
	}
}

// payload compares the request or the response of an rpc.
func (c *comparison) payload(rpc protoreflect.MethodDescriptor, part string, old, now protoreflect.MessageDescriptor) {
	if old.Fields().Len() == 0 || c.isSuccessor(old, now) {
		c.contents(old, now)
		return
	}
	c.add(change{
		name: rpc.FullName(), at: rpc,
		what:    fmt.Sprintf("rpc %s changes its %s from %s to %s", rpc.FullName(), part, old.FullName(), now.FullName()),
		effect:  "calls between old and upgraded members fail, or carry wrong values",
		safeWay: "add an rpc with the new type, and handle both until no member calls the old one",
	})
}
