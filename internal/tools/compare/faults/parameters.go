package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"strconv"
	"time"
)

const (
	minSize, maxSize = 2, 1000
	maxCount         = 100_000
	maxDuration      = 6 * time.Hour
)

// parameters binds fields to flags with a range. The current value of a field is the default of its flag.
type parameters struct {
	*flag.FlagSet
	// targets is the number of members that the scenario's fault hits, if that is a parameter.
	targets *int
}

func newParameters() *parameters {
	p := &parameters{FlagSet: flag.NewFlagSet("faults", flag.ContinueOnError)}
	p.SetOutput(io.Discard)
	return p
}

func (p *parameters) count(field *int, name string, least int, usage string) {
	p.Var(bounded[int]{field, least, maxCount, "a whole number", strconv.Atoi}, name, usage)
}

func (p *parameters) duration(field *time.Duration, name string, least time.Duration, usage string) {
	p.Var(bounded[time.Duration]{field, least, maxDuration, "a duration", time.ParseDuration}, name, usage)
}

func (p *parameters) share(field *float64, name, usage string) {
	parse := func(text string) (float64, error) { return strconv.ParseFloat(text, 64) }
	p.Var(bounded[float64]{field, 0, 1, "a number", parse}, name, usage)
}

func (p *parameters) length(field *time.Duration) {
	p.duration(field, "length", time.Millisecond, "how long it lasts")
}

func (p *parameters) members(field *int) {
	p.targets = field
	p.count(field, "members", 1, "how many members it hits")
}

func (p *parameters) membersOrAll(field *int) {
	p.targets = field
	p.count(field, "members", 0, "how many members it hits; 0 is all")
}

// bounded is a flag.Value with a range.
type bounded[T cmp.Ordered] struct {
	field       *T
	least, most T
	kind        string
	parse       func(string) (T, error)
}

func (b bounded[T]) Set(text string) error {
	if value, err := b.parse(text); err == nil && b.least <= value && value <= b.most {
		*b.field = value
		return nil
	}
	return fmt.Errorf("give %s from %v to %v", b.kind, b.least, b.most)
}

func (b bounded[T]) String() string {
	var value T
	if b.field != nil { // package flag also prints the zero value
		value = *b.field
	}
	return fmt.Sprint(value)
}

func sizeValue(field *int) flag.Value {
	return bounded[int]{field, minSize, maxSize, "a whole number", strconv.Atoi}
}
