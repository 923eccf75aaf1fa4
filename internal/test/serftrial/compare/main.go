//go:build linux

package main

import (
	"debug/buildinfo"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/test/serftrial"
	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

// minSize is the smallest cluster: a seed, and a member to kill.
const minSize = 2

var (
	sizeList = flag.String("n", "16", "sizes of the clusters")
	modeList = flag.String("modes", "plain,both,alone", "what is below serf: memberlist (plain), or a mode of the bridge")
	samples  = flag.Int("samples", 5, "how often each time is measured")
	logs     = flag.String("logs", "", "a folder for the log of each cluster")
)

func main() {
	flag.Parse()
	log.SetFlags(log.Ltime)
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	columns, err := plannedColumns()
	if err != nil {
		return err
	}
	folder, err := os.MkdirTemp("", "compare-serf")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	programs, err := serftrial.Build(folder)
	if err != nil {
		return err
	}
	build, err := buildinfo.ReadFile(programs[serftrial.Plain])
	if err != nil {
		return err
	}
	fmt.Printf("%s%s\n\n", benchreport.MeasuredWith, benchreport.EnvironmentOf(build, "serf", "memberlist"))
	// A cluster that fails keeps the figures that it has, and the other clusters still run.
	for _, c := range columns {
		log.Printf("measuring %v", c)
		if failure := measure(c, programs); failure != nil {
			err = errors.Join(err, fmt.Errorf("%v: %w", c, failure))
		}
	}
	printTable(os.Stdout, columns)
	return err
}

func plannedColumns() (columns []*column, err error) {
	if *samples < 1 || *samples > 14 {
		return nil, errors.New("-samples must be from 1 to 14")
	}
	for text := range strings.SplitSeq(*sizeList, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < minSize || size > serftrial.MaxSize {
			return nil, fmt.Errorf("-n has %q: give numbers from %d to %d, such as 16,128", text, minSize, serftrial.MaxSize)
		}
		if *samples > size/2 {
			return nil, fmt.Errorf("-samples is %d: give at most %d, because that many of %d members crash", *samples, size/2, size)
		}
		for name := range strings.SplitSeq(*modeList, ",") {
			mode := serftrial.Mode(name)
			if titles[mode] == "" {
				return nil, fmt.Errorf("-modes has %q: give plain, both or alone", name)
			}
			columns = append(columns, &column{mode: mode, size: size, values: map[*metric][]float64{}})
		}
	}
	return columns, nil
}

func measure(c *column, programs serftrial.Programs) error {
	program, err := os.Stat(programs[c.mode])
	if err != nil {
		return err
	}
	c.add(binarySize, float64(program.Size()))
	e := experiment{Cluster: serftrial.NewCluster(programs), column: c}
	if err = errors.Join(e.run(), e.Close()); *logs == "" {
		return err
	}
	var text strings.Builder
	name := filepath.Join(*logs, fmt.Sprintf("%s-%d.log", c.mode, c.size))
	return errors.Join(err, e.WriteLog(&text), os.WriteFile(name, []byte(text.String()), 0o644))
}
