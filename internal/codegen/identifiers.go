package codegen

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/data/protoset"
)

// Declarations that want the same Go name get underscores in the order of the schema. So an unrelated change can pass a name
// to another declaration, while the code that uses it still compiles. The builder records what each name stands for, and the
// checker uses these records to note clashes between protobuf packages and to report names that have moved.

// identifier is an exported Go name of a package or of a message's struct.
type identifier struct {
	meaning
	// name is such as Status_, or Status.Time for a field.
	name string
	// wanted is name without the underscores that a clash has added.
	wanted string
	// protoPackage is the protobuf package of the owner.
	protoPackage protoreflect.FullName
}

// meaning is what a Go name stands for. It does not depend on other declarations.
type meaning struct {
	// kind tells the names of one owner apart, and precedes it in reports: "message", "the replica of".
	kind string
	// owner is the declaration for which the name is generated.
	owner protoreflect.FullName
}

func (m meaning) String() string { return m.kind + " " + string(m.owner) }

// The kinds of the names of types.
const (
	messageName = "message"
	enumName    = "enum"
)

func (m meaning) isType() bool { return m.kind == messageName || m.kind == enumName }

// takeName returns a free name in the Go package of d, and records its meaning.
func (b *builder) takeName(wanted, kind string, d protoreflect.Descriptor) string {
	name := b.names[b.ofFile[d.ParentFile().Path()]].take(wanted)
	b.recordName(name, wanted, kind, d)
	return name
}

// takeFieldName is takeName for the struct of m, whose used names are in fields.
func (b *builder) takeFieldName(m *Message, fields scope, wanted, kind string, d protoreflect.Descriptor) string {
	name := fields.take(wanted)
	b.recordName(m.Name+"."+name, m.Name+"."+wanted, kind, d)
	return name
}

func (b *builder) recordName(name, wanted, kind string, d protoreflect.Descriptor) {
	pkg := b.ofFile[d.ParentFile().Path()]
	pkg.identifiers = append(pkg.identifiers, identifier{meaning{kind, nameInParent(d)}, name, wanted, d.ParentFile().Package()})
}

// identifiersOf returns the Go names of a package of the baseline, by assigning them again. That needs no record in the
// generated code: every release has the same rules, and its descriptor lists the sources in the order in which they got names.
func identifiersOf(sources []protoreflect.FileDescriptor) []identifier {
	b := newBuilder(Options{})
	own, imported := &Package{}, &Package{}
	b.addScopes(own)
	b.addScopes(imported)
	files := slices.DeleteFunc(protoset.Closure(sources), hasNeverCode)
	for _, file := range files {
		b.ofFile[file.Path()] = imported
	}
	for _, file := range sources {
		b.ofFile[file.Path()], b.requested[file.Path()] = own, true
	}
	b.buildDeclarations(files) // its problems were the business of the earlier run
	return own.identifiers
}

const separatePackages = "give each protobuf package a directory and a Go package of its own"

// clashes returns a note for each declaration that wants a Go name which one of another protobuf package has.
func (v version) clashes() (notes []change) {
	for _, pkg := range v.packages {
		first := map[string]identifier{} // by the wanted name
		for _, id := range pkg.identifiers {
			rival, isTaken := first[id.wanted]
			if !isTaken {
				first[id.wanted] = id
			} else if rival.protoPackage != id.protoPackage && !covers(notes, id.owner) {
				notes = append(notes, change{
					name: id.owner, at: v.enclosing(id.owner), isNote: true,
					what:    fmt.Sprintf("%s gets the Go name %s.%s, because %s has %s", id.meaning, pkg.Name, id.name, rival.meaning, rival.name),
					effect:  "the names follow the order of the files, so a new file or import can give them to other declarations",
					safeWay: separatePackages,
				})
			}
		}
	}
	return notes
}

// covers reports whether one of the changes is about a declaration or one that contains it. The names of a type's parts follow
// that of the type, so one report is enough.
func covers(changes []change, name protoreflect.FullName) bool {
	return slices.ContainsFunc(changes, func(c change) bool { return change{name: name}.isWithin(c.name) })
}

// enclosing returns the message, enum or service that is or contains the owner of a current identifier.
func (v version) enclosing(owner protoreflect.FullName) protoreflect.Descriptor {
	if d := v.byName[owner]; d != nil {
		return d
	}
	return v.byName[owner.Parent()]
}

// goNames reports the Go names of a package of the baseline that stand for something else now.
func (c *comparison) goNames(old baselinePackage) {
	at := slices.IndexFunc(c.current.packages, func(pkg *Package) bool { return pkg.Dir == old.dir })
	if at < 0 {
		return // the compiler finds the users of a package that is gone
	}
	pkg, earlier := c.current.packages[at], identifiersOf(old.sources)
	byName := map[string]identifier{}
	for _, id := range pkg.identifiers {
		byName[id.name] = id
	}
	existed, exists := meaningsOf(earlier), meaningsOf(pkg.identifiers)
	var moves []change
	for _, was := range earlier {
		is, isUsed := byName[was.name]
		if !isUsed || is.meaning == was.meaning || covers(moves, was.owner) {
			continue
		}
		// If one declaration is gone and the other is new, they can be the same, as in a renamed protobuf package.
		if exists[was.meaning] || existed[is.meaning] || c.areOtherTypes(was.meaning, is.meaning) {
			moves = append(moves, c.movedName(pkg, was, is))
		}
	}
	c.changes = append(c.changes, moves...)
}

func meaningsOf(identifiers []identifier) map[meaning]bool {
	meanings := map[meaning]bool{}
	for _, id := range identifiers {
		meanings[id.meaning] = true
	}
	return meanings
}

// areOtherTypes reports whether a type that has left a Go package and one that has entered it are two types, and not one under
// a new name: one of them is in both versions of the schema, or they come from different files and cannot read each other.
func (c *comparison) areOtherTypes(was, is meaning) bool {
	if !was.isType() || !is.isType() || was.owner == is.owner {
		return false
	}
	if c.current.byName[was.owner] != nil || c.earlier[is.owner] != nil {
		return true
	}
	old, now := c.earlier[was.owner], c.current.byName[is.owner]
	if old.ParentFile().Path() == now.ParentFile().Path() {
		return false
	}
	trial := &comparison{current: c.current, compared: map[typePair]bool{}}
	trial.contents(old, now)
	return was.kind != is.kind || slices.ContainsFunc(trial.changes, func(found change) bool { return !found.isNote })
}

func (c *comparison) movedName(pkg *Package, was, is identifier) change {
	found := change{
		name: was.owner, at: c.current.enclosing(is.owner),
		what:    fmt.Sprintf("the Go name %s.%s moves from %s to %s", pkg.Name, was.name, was.meaning, is.meaning),
		effect:  "code that uses the name may still compile, and then sends, stores or calls something else",
		safeWay: "keep the earlier declarations in their order, and give new ones other names",
	}
	if was.protoPackage != is.protoPackage {
		found.safeWay = separatePackages
	}
	found.safeWay += "; or correct each use of " + was.name + " in your code"
	return found
}
