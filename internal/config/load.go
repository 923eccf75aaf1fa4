package config

import (
	"cmp"
	"slices"
)

// Load reads the configuration of a program that is not the agent.
func Load(path string, environ, flags []string) (*Settings, error) {
	return LoadAgent(nil, path, environ, flags)
}

// LoadAgent is like Load, but also reads the section agent.
func LoadAgent(agent AgentTable, path string, environ, flags []string) (*Settings, error) {
	in, err := readInput(path)
	if err != nil {
		return nil, err
	}
	return parse(agent, in, environ, flags)
}

// Parse is like Load, but takes the contents of the YAML file. Problems refer to the file by name.
func Parse(name string, source []byte, environ, flags []string) (*Settings, error) {
	return parse(nil, oneFile(name, source), environ, flags)
}

func parse(agent AgentTable, in input, environ, flags []string) (*Settings, error) {
	for {
		s := newSettings(agent, in.directory)
		s.places = make(map[string]place)
		r := &reader{table: table(s), settings: s, places: s.places}
		r.readAll(in, environ, flags)
		if len(r.problems) == 0 {
			r.warnAboutSections()
			r.warnAboutOverridden()
			r.warnAboutPlaintext()
			r.warnAboutTCP()
			r.warnAboutOthers(in)
			return s, nil
		}
		if !in.repair(r.problems) {
			return nil, r.err()
		}
	}
}

// repair repairs each file with a problem once, and reports whether there was one. Valid files are never changed.
func (in input) repair(problems []Problem) (isChanged bool) {
	for i, f := range in.files {
		hasProblem := len(in.files) == 1 || slices.ContainsFunc(problems, func(p Problem) bool { return p.Source == f.name })
		if hasProblem && !f.isRepaired && len(f.content) <= maxFileBytes {
			in.files[i] = file{name: f.name, content: repaired(f.content), isRepaired: true}
			isChanged = isChanged || !f.equal(in.files[i])
		}
	}
	return isChanged
}

func (r *reader) readAll(in input, environ, flags []string) {
	isReadable := true
	for _, f := range in.files {
		isReadable = r.readFile(f.name, f.content) && isReadable
	}
	r.readEnvironment(environ)
	r.readFlags(flags)
	r.setComputedDefaults()
	if isReadable {
		r.check(cmp.Or(in.name, "configuration"))
	}
}
