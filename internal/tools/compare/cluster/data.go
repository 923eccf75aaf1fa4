package main

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// dataFile is the content of the file that -data names. Command internal/tools/plots reads it.
type dataFile struct {
	Command     string
	Date        string
	Processor   string
	Environment string
	Results     []result
}

// result holds every sample of one variant at one cluster size. Times are in seconds, and sizes in bytes.
type result struct {
	Variant string
	Nodes   int
	Metrics samples
}

func newDataFile(arguments []string, begin time.Time) *dataFile {
	return &dataFile{
		Command:     "go run ./cluster " + strings.Join(arguments, " "),
		Date:        begin.Format(time.DateOnly),
		Processor:   benchreport.Processor(),
		Environment: benchreport.Environment(nameMemberlist, moduleQUIC),
	}
}

// add appends the variants that were measured at one size.
func (d *dataFile) add(nodes int, results map[variant]samples) {
	for _, v := range variants {
		if len(results[v]) > 0 {
			d.Results = append(d.Results, result{v.String(), nodes, results[v]})
		}
	}
}

// write replaces the named file. It does nothing if the name is empty.
func (d *dataFile) write(name string) error {
	if name == "" {
		return nil
	}
	text, err := json.MarshalIndent(d, "", "\t")
	if err != nil {
		return err
	}
	// One line for each metric keeps the file short enough to read.
	compact := regexp.MustCompile(`\{\s*"Values"[^}]*\}`).ReplaceAllStringFunc(string(text), func(s string) string {
		return strings.Join(strings.Fields(s), " ")
	})
	return os.WriteFile(name, []byte(compact+"\n"), 0o666)
}
