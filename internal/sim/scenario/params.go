package scenario

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Param is a parameter of a scenario.
type Param struct {
	Name, Help string
	// Default has the type of the parameter: int, float64, bool or time.Duration.
	Default any
	// Min and Max have the same type as Default. nil means no bound.
	Min, Max any
}

// Args has the cluster size, the seed and the value of every parameter.
type Args struct {
	Nodes  int
	Seed   uint64
	values map[string]any
}

// Int returns the value of an int parameter.
func (a Args) Int(name string) int { return a.values[name].(int) }

// Float returns the value of a float64 parameter.
func (a Args) Float(name string) float64 { return a.values[name].(float64) }

// Bool returns the value of a bool parameter.
func (a Args) Bool(name string) bool { return a.values[name].(bool) }

// Duration returns the value of a time.Duration parameter.
func (a Args) Duration(name string) time.Duration { return a.values[name].(time.Duration) }

// Rand returns the random stream with a number.
func (a Args) Rand(number uint64) *rand.Rand { return rand.New(rand.NewPCG(a.Seed, number)) }

// parse parses "name:parameter=value,…". Its error lists all problems.
func parse(text string) (Scenario, map[string]any, error) {
	name, settings, _ := strings.Cut(text, ":")
	all := All()
	i := slices.IndexFunc(all, func(s Scenario) bool { return s.Name == name })
	if i < 0 {
		return Scenario{}, nil, fmt.Errorf("no scenario %q: `hearsay sim -list` shows all", name)
	}
	s := all[i]
	values := make(map[string]any)
	names := make([]string, len(s.Params))
	for i, p := range s.Params {
		values[p.Name], names[i] = p.Default, p.Name
	}
	var problems []error
	for setting := range strings.SplitSeq(settings, ",") {
		if setting == "" {
			continue
		}
		key, word, _ := strings.Cut(setting, "=")
		i := slices.Index(names, key)
		if i < 0 {
			problems = append(problems, fmt.Errorf("scenario %s has no parameter %q: it has [%s]", s.Name, key, strings.Join(names, ", ")))
			continue
		}
		value, err := s.Params[i].parse(word)
		if err != nil {
			problems = append(problems, err)
		}
		values[key] = value
	}
	return s, values, errors.Join(problems...)
}

// parse parses a value and checks its bounds.
func (p Param) parse(word string) (value any, err error) {
	kind, valid := "", false
	switch p.Default.(type) {
	case int:
		var v int
		v, err = strconv.Atoi(word)
		kind, value, valid = "a number", v, within(v, p.Min, p.Max)
	case float64:
		var v float64
		v, err = strconv.ParseFloat(word, 64)
		kind, value, valid = "a share, such as 0.5", v, within(v, p.Min, p.Max)
	case bool:
		value, err = strconv.ParseBool(word)
		kind, valid = "true or false", true
	case time.Duration:
		var v time.Duration
		v, err = time.ParseDuration(word)
		kind, value, valid = "a duration, such as 20s", v, v >= 0 && within(v, p.Min, p.Max)
	default:
		panic(fmt.Sprintf("BUG: parameter %s has a default of type %T", p.Name, p.Default))
	}
	if err == nil && valid {
		return value, nil
	}
	text := fmt.Sprintf("parameter %s = %q: give %s", p.Name, word, kind)
	if p.Min != nil {
		text += fmt.Sprintf(", at least %v", p.Min)
	}
	if p.Max != nil {
		text += fmt.Sprintf(", at most %v", p.Max)
	}
	return value, errors.New(text)
}

func within[T int | float64 | time.Duration](value T, minimum, maximum any) bool {
	least, hasMin := minimum.(T)
	most, hasMax := maximum.(T)
	return (!hasMin || value >= least) && (!hasMax || value <= most)
}
