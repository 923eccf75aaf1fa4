// Command figures puts the tables that a measurement has printed into their page in docs/benchmarks. .ci/figures runs it from
// the root of the repository, after the measurement has succeeded:
//
//	figures NAME COMMAND... <output
//
// The tables replace the generated regions with that name, in their order. Below each, it records the date, the versions, the
// machine and the command. It ignores the rest of the output.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

func run(arguments []string) error {
	if len(arguments) < 2 {
		return errors.New("the name or the command is missing: use make figures")
	}
	output, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	m := measurement{name: arguments[0], command: strings.Join(arguments[1:], " "), output: string(output), date: time.Now()}
	return m.write("docs/benchmarks")
}

type measurement struct {
	name    string
	command string
	output  string
	date    time.Time
}

var (
	tablePattern       = regexp.MustCompile(`(?m)(^\|.*\n)+`)
	environmentPattern = regexp.MustCompile(`(?m)^` + benchreport.MeasuredWith + `(.+)$`)
)

// write changes the page in a folder that has the regions of the measurement. After an error, the page is as it was.
func (m measurement) write(folder string) error {
	path, page, err := findPage(folder, m.name)
	if err != nil {
		return err
	}
	var texts []string
	for _, table := range tablePattern.FindAllString(m.output, -1) {
		if !isComplete(table) {
			return fmt.Errorf("%s has printed an incomplete table: run %s to see why", m.name, m.command)
		}
		texts = append(texts, table+"\n"+m.provenance())
	}
	page, err = benchreport.Fill(page, m.name, texts...)
	if err != nil {
		return fmt.Errorf("%s: %w: give each table that %s prints one region", path, err, m.command)
	}
	return os.WriteFile(path, []byte(page), 0o666)
}

func findPage(folder, region string) (path, page string, _ error) {
	paths, err := filepath.Glob(filepath.Join(folder, "*.md"))
	if err != nil {
		return "", "", err
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return "", "", err
		}
		if benchreport.HasRegion(string(text), region) {
			return path, string(text), nil
		}
	}
	return "", "", fmt.Errorf("no page in %s has a generated region %q: add one", folder, region)
}

// isComplete reports whether a table has a row below its header, and all cells of each row.
func isComplete(table string) bool {
	lines := strings.Split(strings.TrimSpace(table), "\n")
	for _, line := range lines {
		if strings.Count(line, "|") != strings.Count(lines[0], "|") {
			return false
		}
	}
	return len(lines) > 2
}

func (m measurement) provenance() string {
	environment := benchreport.Environment() // for a simulation, which has no peers
	if match := environmentPattern.FindStringSubmatch(m.output); match != nil {
		environment = match[1]
	}
	return fmt.Sprintf("Measured on %s with %s (%s):\n\n```sh\n%s\n```\n",
		m.date.Format(time.DateOnly), environment, benchreport.Processor(), m.command)
}
