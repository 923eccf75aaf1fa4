package config

import (
	"regexp"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
)

const (
	// variablePrefix is the prefix of all environment variables of hearsay.
	variablePrefix = "HEARSAY_"
	// addPrefix is that of the variables that add to a list.
	addPrefix = variablePrefix + "ADD_"
	// maxTypos is the edit distance up to which a variable counts as a misspelt setting.
	maxTypos = 2
)

var (
	// ownVariable matches what other parts of hearsay read, or set for the programs that they run.
	ownVariable = regexp.MustCompile(`^HEARSAY_(ADMIN|MEMBERLIST|LOCK|TOKEN|RUN_\w+)=`)
	// serviceLink matches what Kubernetes sets for each service whose name begins with hearsay.
	serviceLink = regexp.MustCompile(`^HEARSAY_(\w+_)?(SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT=(tcp|udp|sctp)://|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=)`)
)

// readEnvironment reads variables in the form of os.Environ. An empty variable counts as not set.
func (r *reader) readEnvironment(environ []string) {
	known := make(map[string]Setting)
	for _, s := range r.table {
		known[s.variable()] = s
		if s.isList {
			known[s.addVariable()] = s
		}
	}
	var additions []addition
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		at := Problem{Source: sourceEnvironment, Field: name}
		switch s, isKnown := known[name]; {
		case value == "":
		case isKnown && name == s.variable():
			r.applyText(s, origin{at, replacing, value})
		case isKnown:
			additions = append(additions, addition{s, at, value})
		case !ownVariable.MatchString(pair) && !serviceLink.MatchString(pair):
			r.reportVariable(at, value)
		}
	}
	r.add(additions)
}

// reportVariable reports a variable that has the prefix, in any case or with stray characters, and is not a setting.
// Only a removed setting, or a misspelt one of the node, is an error: the others may be for another program.
func (r *reader) reportVariable(at Problem, value string) {
	name := strings.TrimFunc(strings.TrimPrefix(strings.TrimFunc(at.Field, isBlank), "export "), isBlank)
	rest, ok := strings.CutPrefix(strings.ToUpper(name), variablePrefix)
	if !ok {
		return
	}
	for key, problem := range removedSettings {
		if r.settings.isForAgent() && at.Field == (Setting{key: key}).variable() {
			r.report(at, problem)
			return
		}
	}
	var ofNode []string
	for _, s := range r.table {
		if s.section() != agentSection {
			ofNode = append(ofNode, s.variable())
		}
	}
	// ADD is two letters away from UDP.
	meant := closest(at.Field, ofNode, maxTypos)
	if meant != "" && strings.HasPrefix(at.Field, variablePrefix) && !strings.HasPrefix(name, addPrefix) {
		r.report(at, "is not a setting, did you mean "+meant+"?")
		return
	}
	r.warn(at, "is not a setting, and has no effect: %s", r.variableRemedy(rest, value))
}

// variableRemedy returns the remedy for a variable that is not a setting. name is in capitals, without the prefix.
func (r *reader) variableRemedy(name, value string) string {
	bare := strings.TrimSuffix(strings.TrimPrefix(name, "ADD_"), "_ADD")
	isAdding := bare != name
	bare, isOfAgent := strings.CutPrefix(bare, "AGENT_")
	switch {
	case isOfAgent && !r.settings.isForAgent():
		return `only "hearsay agent" and package app read the section agent, so unset it for this program`
	case strings.HasPrefix(bare, "CONF") && r.settings.isForAgent():
		return "name the file or the directory with -config"
	}
	variables := make(map[string][]string) // by the names that people try
	var names []string
	for _, s := range r.table {
		variable := s.variable()
		if isAdding && s.isList {
			variable = s.addVariable()
		}
		for _, other := range s.otherNames() {
			names, variables[other] = append(names, other), append(variables[other], variable)
		}
	}
	if meant := variables[folded(bare)]; meant != nil {
		return "write " + strings.Join(slices.Compact(meant), " or ")
	}
	if list, entry, ok := r.entryOf(strings.ToLower(strings.Replace(bare, "_", ".", 1))); ok {
		return "write " + list.addVariable() + "=" + entry + "=" + notation.Abridge(value)
	}
	if meant := variables[closest(folded(bare), names, min(2, len(bare)/3))]; meant != nil {
		return "did you mean " + strings.Join(slices.Compact(meant), " or ") + "?"
	}
	return "unset it, or rename it without " + variablePrefix + " if it is for another program"
}

// documentedFlag matches the flag in the description of a setting.
var documentedFlag = regexp.MustCompile("(?i)flag: `-([a-z-]+)`")

// otherNames returns the folded names under which people look for a setting: with and without its section, and its flag.
func (s Setting) otherNames() (names []string) {
	words := strings.Split(s.key, ".")
	for i := range words {
		if i == 0 || s.section() != "memory" {
			names = append(names, folded(strings.Join(words[i:], "")))
		}
	}
	if flag := documentedFlag.FindStringSubmatch(s.description); flag != nil {
		names = append(names, folded(flag[1]))
	}
	return names
}
