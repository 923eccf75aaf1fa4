package codegen

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
)

// Check has the settings of the search for breaking changes. The zero value disables it.
type Check struct {
	// Baseline is a folder with the code that was generated from an earlier version of the schema.
	Baseline string
	// Out is the output folder, which is compared if there is no Baseline. It need not exist, and may have the code of
	// other schemas too. The plugin is not told that folder: it gives the one in which it runs, and the search begins there.
	Out string
	// Report gets the notes on clashing Go names, and then the changes, sorted by position. A message can have several lines.
	Report func(Problem)

	accepted []protoreflect.FullName
}

// ErrRefused is wrapped by the errors of a Check.
var ErrRefused = errors.New("nothing was written")

// SetBaseline sets Baseline. It rejects an empty name, with which an unset variable in a script would disable the check.
func (c *Check) SetBaseline(folder string) error {
	if folder == "" {
		return errors.New("want a directory with generated code")
	}
	c.Baseline = folder
	return nil
}

// Accept allows the breaking changes of a declaration or a package, and of all that it contains.
func (c *Check) Accept(name string) error {
	if !protoreflect.FullName(name).IsValid() {
		return errors.New("want one full name from the schema, such as app.v1.Control.bans")
	}
	c.accepted = append(c.accepted, protoreflect.FullName(name))
	return nil
}

func (c *Check) folder() string { return cmp.Or(c.Baseline, c.Out) }

// checker runs a Check.
type checker struct {
	Check
	isPlugin bool
	model    *Model
}

func (c *checker) run(schema *Schema) error {
	current := newVersion(schema, c.model)
	c.reportClashes(current)
	if c.folder() == "" {
		return nil
	}
	if c.isPlugin && c.Baseline == "" {
		c.Out = findOutput(c.Out, c.model)
	}
	replaced, others, err := c.earlierPackages()
	if err != nil {
		return err
	}
	changes := compareSchemas(replaced, others, current)
	c.reportUnusedNames(changes)
	var found Problems
	isBreaking := false
	for _, change := range changes {
		if !slices.ContainsFunc(c.accepted, change.isWithin) {
			found = append(found, c.describe(change))
			isBreaking = isBreaking || !change.isNote
		}
	}
	for _, problem := range found.sorted() {
		c.Report(problem)
	}
	if isBreaking {
		return fmt.Errorf("%w: the schema has breaking changes since the code in %s was generated", ErrRefused, c.folder())
	}
	return nil
}

// reportClashes notes the Go names that several protobuf packages want. That needs no baseline. An accepted name does not
// silence it: nobody should keep one for that purpose, because it hides breaking changes.
func (c *checker) reportClashes(current version) {
	if c.Report == nil {
		return
	}
	for _, note := range current.clashes() {
		c.Report(c.describe(note))
	}
}

// earlierPackages returns the packages of the baseline: those that the schema replaces, and those that may belong
// to another schema, or to another call of the plugin.
func (c *checker) earlierPackages() (replaced, others []baselinePackage, err error) {
	var packages []baselinePackage
	if info, err := os.Stat(c.folder()); err == nil && info.IsDir() { // Write explains what is wrong with an output folder
		packages = readBaseline(smallfile.Folder(c.folder(), maxDescriptorBytes), c.model)
	}
	if c.Baseline != "" && len(packages) == 0 {
		return nil, nil, fmt.Errorf("%w: the baseline %s is no directory with generated code: "+
			"name the output directory of the earlier schema, and generate its code if that is not committed", ErrRefused, c.Baseline)
	}
	for _, pkg := range packages {
		file := filepath.Join(c.folder(), filepath.FromSlash(pkg.dir), descriptorFile+codeEnding)
		switch {
		case !c.replaces(pkg, packages):
			others = append(others, pkg)
		case pkg.err == nil:
			replaced = append(replaced, pkg)
		default:
			return nil, nil, fmt.Errorf("%w: cannot compare the schema with %s: %w: "+
				"restore the file from version control, or delete it to skip the check of its package", ErrRefused, file, pkg.err)
		}
	}
	return replaced, others, nil
}

// replaces reports whether the schema is known to be the successor of a package of the baseline.
func (c *checker) replaces(old baselinePackage, all []baselinePackage) bool {
	if c.Baseline != "" && !c.isPlugin {
		return true
	}
	return slices.ContainsFunc(c.model.Packages, func(pkg *Package) bool {
		if slices.ContainsFunc(all, func(other baselinePackage) bool { return other.dir == pkg.Dir }) {
			return old.dir == pkg.Dir
		}
		// The plugin moves the code of a file if its Go package changes.
		return c.isPlugin && slices.ContainsFunc(old.sources, func(file protoreflect.FileDescriptor) bool {
			return slices.Contains(pkg.Sources, file.Path())
		})
	})
}

// reportUnusedNames reports the accepted names without a change. The plugin cannot tell, because it may see only a part
// of the schema.
func (c *checker) reportUnusedNames(changes []change) {
	for _, name := range c.accepted {
		if !c.isPlugin && !slices.ContainsFunc(changes, func(change change) bool { return change.isWithin(name) }) {
			c.Report(Problem{File: "hearsay-gen", Message: fmt.Sprintf("note: -accept %s matches no change: remove it, or it will hide the next one", name)})
		}
	}
}

func (c *checker) describe(change change) Problem {
	label, accept := "breaking change", "-accept "
	if change.isNote {
		label = "note"
	}
	if c.isPlugin {
		accept = "the option accept="
	}
	lines := []string{label + ": " + change.what, "effect: " + change.effect, "safe way: " + change.safeWay}
	if !change.isNote {
		lines = append(lines, "if it is intended: add "+accept+string(change.name))
	}
	var placed Problems
	placed.at(change.at, "%s", strings.Join(lines, "\n\t"))
	return placed[0]
}
