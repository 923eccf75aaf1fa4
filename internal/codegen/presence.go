package codegen

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// An optional scalar is a value and a flag in Go, and a oneof is a value for each case and a kind. The kind is the flag of its
// cases. A program that assigns only the value compiles, so the value should count. But existing programs may clear
// a field by its flag alone, and their meaning must stay the default. This file has the choice between both meanings, and what
// the checker says about it. emit_presence.go has the code that differs.

// Presence decides when a field with a flag counts as set.
type Presence int

const (
	// PresenceDefault is PresenceFlag for a command that has not chosen. The checker suggests PresenceValue.
	PresenceDefault Presence = iota
	// PresenceFlag lets only the flag count.
	PresenceFlag
	// PresenceValue also counts a value that is not zero.
	PresenceValue
)

// SetPresence sets Presence by its name in a command.
func (o *BuildOptions) SetPresence(name string) error {
	switch name {
	case "value":
		o.Presence = PresenceValue
	case "flag":
		o.Presence = PresenceFlag
	default:
		return errors.New("want presence=value or presence=flag")
	}
	return nil
}

// hasFlag reports whether a field has the shape Optional or Case. Other messages need no flag, because they can be nil.
func hasFlag(d protoreflect.FieldDescriptor) bool {
	return oneofName(d) != "" || d.HasPresence() && d.Message() == nil
}

// flagText names the flag of a field in a report.
func flagText(d protoreflect.FieldDescriptor) string {
	if oneofName(d) != "" {
		return "the Kind of its oneof"
	}
	return "its Has flag"
}

// presenceSwitch returns the way to choose PresenceValue in the command that runs.
func (c *checker) presenceSwitch() string {
	if c.isPlugin {
		return "the option presence=value"
	}
	return "-presence=value"
}

// suggestPresence prints one note if the command has not chosen a meaning, and the choice matters for the schema.
func (c *checker) suggestPresence(current version) {
	if c.Report == nil || c.model.Presence != PresenceDefault {
		return
	}
	for _, file := range current.generated {
		fields := fieldsIn(file)
		at := slices.IndexFunc(fields, hasFlag)
		if at < 0 {
			continue
		}
		c.Report(c.describe(change{
			at: fields[at], isNote: true, isMendedByPresence: true,
			what:   fmt.Sprintf("field %s counts as set only by %s", fields[at].FullName(), flagText(fields[at])),
			effect: "a value that is assigned without the flag or Kind is dropped, in every field with presence and every oneof",
		}))
		return
	}
}

// presenceAdvice is the safe way of each change that isMendedByPresence.
func (c *checker) presenceAdvice() string {
	return "add " + c.presenceSwitch() + ", with which a value that is not zero counts as set; code that clears a field must then zero it too"
}

// tolerateEarlierGains makes a note of each gain of presence since the baseline that this run does not bring into the output folder.
// A pipeline has passed such a change already. A command that has chosen a meaning gets no such tolerance.
func (c *checker) tolerateEarlierGains(changes []change, current version) {
	if c.Baseline == "" || c.isPlugin || c.model.Presence != PresenceDefault {
		return
	}
	output := checker{Check: Check{Out: c.Out, Report: func(Problem) {}}, model: c.model}
	replaced, others, _ := output.earlierPackages() // it fails only with a Baseline or IsStrict
	fresh := compareSchemas(replaced, others, current)
	for i, found := range changes {
		isFresh := slices.ContainsFunc(fresh, func(other change) bool { return other.isGainOfPresence && other.name == found.name })
		if found.isGainOfPresence && !isFresh {
			changes[i].isNote = true
		}
	}
}

// presence reports a field whose value was enough to set it, and no longer is. Imported files are checked when they get their code.
func (c *comparison) presence(old, now protoreflect.FieldDescriptor) {
	if !hasFlag(now) || !c.current.needsFlags(now.ParentFile()) {
		return
	}
	found := change{
		name: now.FullName(), at: now, isMendedByPresence: true,
		effect: fmt.Sprintf("code that assigns it without %s still compiles, and the value is dropped", flagText(now)),
	}
	switch {
	case !hasFlag(old):
		found.what = fmt.Sprintf("field %s gains presence", now.FullName())
		found.isGainOfPresence = true
	case c.wasSetByValue[old.ParentFile().Path()]:
		found.what = fmt.Sprintf("field %s was generated with presence=value, and now is not", now.FullName())
	default:
		return
	}
	c.add(found)
}

// needsFlags reports whether a file gets code in which only flags count.
func (v version) needsFlags(file protoreflect.FileDescriptor) bool {
	return v.presence != PresenceValue && v.file(file.Path()) != nil
}

// filesSetByValue returns the paths of the sources of the packages that were generated with PresenceValue.
func filesSetByValue(packages []baselinePackage) map[string]bool {
	paths := map[string]bool{}
	for _, pkg := range packages {
		for _, file := range pkg.sources {
			paths[file.Path()] = pkg.isSetByValue
		}
	}
	return paths
}
