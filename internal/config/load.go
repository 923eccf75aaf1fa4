package config

import "cmp"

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
	s := newSettings(agent, in.directory)
	s.places = make(map[string]place)
	r := &reader{table: table(s), settings: s, places: s.places}
	r.readAll(in, environ, flags)
	if err := r.err(); err != nil {
		return nil, err
	}
	r.warnAboutSections()
	r.warnAboutOverridden()
	r.warnAboutPlaintext()
	r.warnAboutTCP()
	r.warnAboutOthers(in)
	return s, nil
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
