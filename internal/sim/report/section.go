package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/sim/scenario"
)

// Section is a part of the page, with one table and its bars.
type Section struct {
	Title string
	Text  string
	Lines []Line
	// Variants, if any, are the columns of the table. Then there is one metric.
	Variants []Variant
	Metrics  []Metric
	Bars     []Bar
	// Seeds is the usual number of seeds of each line. 0 means usualSeeds.
	Seeds int
	// IsForUsers: the page always has this section.
	IsForUsers bool
}

// Line is a line of a table.
type Line struct {
	Label    string
	Scenario string
	Nodes    int
	// Seeds replaces the usual number of the section. MaxSeeds bounds the number of seeds. 0 means no bound.
	Seeds, MaxSeeds int
}

// Variant has parameters that are added to the scenarios of all lines.
type Variant struct{ Label, Params string }

// Metric is a column of a table.
type Metric struct {
	Name   string
	Format func(rows []Row) string
}

// cell has the runs that differ only in the seed.
type cell struct {
	line     Line
	variant  Variant
	detector string
}

func (c cell) run(seed int) Run {
	name, params := c.line.Scenario, c.variant.Params
	if params != "" {
		separator := ":"
		if strings.Contains(name, ":") {
			separator = ","
		}
		name += separator + params
	}
	return Run{Scenario: name, Nodes: c.line.Nodes, Detector: c.detector, Seed: uint64(seed)}
}

// Run identifies one run. Equal runs have equal results.
type Run struct {
	Scenario string `json:"scenario"`
	Nodes    int    `json:"nodes"`
	Detector string `json:"detector"`
	Seed     uint64 `json:"seed"`
}

func (r Run) request() scenario.Request {
	return scenario.Request{
		Scenario: r.Scenario, Nodes: r.Nodes, Seed: r.Seed, Detector: r.Detector, Unchecked: r.Nodes >= checkedOnceNodes && r.Seed > 1,
	}
}

const (
	// usualSeeds is the number of seeds of a line for which nothing else is set.
	usualSeeds = 3
	// From checkedOnceNodes on, the rules take most of the time of a run, and are checked only with the first seed.
	checkedOnceNodes = 1000
)

// Row is one run with its result.
type Row struct {
	Run
	// CPU is the CPU time in seconds. Memory is the maximum size of the process so
	// far, in bytes. Both are 0 if other runs took place at the same time.
	CPU    float64         `json:"cpu"`
	Memory uint64          `json:"memory,omitempty"`
	Result scenario.Result `json:"result"`
}

// sections returns the sections without the lines that are too large.
func (o Options) sections() []Section {
	var sections []Section
	for _, s := range o.Sections {
		s.Lines = slices.DeleteFunc(slices.Clone(s.Lines), func(l Line) bool { return l.Nodes > o.MaxNodes })
		for i := range s.Lines {
			s.Lines[i].Seeds = cmp.Or(o.Seeds, s.Lines[i].Seeds, s.Seeds, usualSeeds)
		}
		if len(s.Lines) > 0 {
			sections = append(sections, s)
		}
	}
	return sections
}

// cells returns the cells of a section, in the order of the table.
func (o Options) cells(s Section) []cell {
	variants := s.Variants
	if len(variants) == 0 {
		variants = []Variant{{}}
	}
	var cells []cell
	for _, line := range s.Lines {
		for _, variant := range variants {
			for _, detector := range o.Detectors {
				cells = append(cells, cell{line, variant, detector})
			}
		}
	}
	return cells
}

func (o Options) seeds(c cell) int {
	if IsFrozen(c.detector) {
		return 0
	}
	seeds := cmp.Or(o.Seeds, c.line.Seeds)
	return min(seeds, cmp.Or(c.line.MaxSeeds, seeds))
}

func sizeLabel(n int) string {
	if n >= 1000 {
		return fmt.Sprintf("n = %d,%03d", n/1000, n%1000)
	}
	return fmt.Sprintf("n = %d", n)
}
