package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
)

var (
	selected = flag.String("run", "", "regular expression for the names of the trials")
	networks = flag.String("transports", "udp,quic,tcp", "the transports to measure")
	rounds   = flag.Int("rounds", 1, "repetitions of each trial; the table has the median and the range")
	child    = flag.Int("child", -1, "internal: run the trial with this index, and print its figures")
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("networks: ")
	flag.Parse()
	if *child >= 0 {
		check(json.NewEncoder(os.Stdout).Encode(trials[*child].run(newLab(*networks))))
		return
	}
	columns, names := strings.Split(*networks, ","), must(regexp.Compile(*selected))
	titles := slices.Concat([]string{""}, strings.Split(strings.ToUpper(*networks), ","), []string{"Bar for TCP"})
	fmt.Print(benchreport.Header(titles...))
	var missed []string
	for i, t := range trials {
		if names.MatchString(t.name) {
			missed = append(missed, printRows(i, columns)...)
		}
	}
	if len(missed) > 0 {
		log.Fatalf("TCP has missed the bar of: %s", strings.Join(missed, "; "))
	}
}

// printRows runs a trial with each transport. It returns the rows in which TCP misses its bar.
func printRows(index int, columns []string) (missed []string) {
	t, runs := trials[index], make(map[string][][]float64)
	for range *rounds {
		for _, network := range columns {
			if network == "tcp" || !t.needsTCP {
				runs[network] = append(runs[network], runChild(index, network))
			}
		}
	}
	for i, r := range t.rows {
		cells := []string{r.label}
		for _, network := range columns {
			var values []float64
			for _, figures := range runs[network] {
				values = append(values, figures[i])
			}
			slices.Sort(values)
			cells = append(cells, cell(values))
			if network == "tcp" && r.isMissedBy(values) {
				missed = append(missed, r.label)
			}
		}
		fmt.Print(benchreport.Row(append(cells, r.barText())...))
	}
	return missed
}

func cell(sorted []float64) string {
	if len(sorted) == 0 {
		return ""
	}
	text := func(i int) string { return fmt.Sprintf("%.3g", sorted[i]) }
	if last := len(sorted) - 1; text(0) != text(last) {
		return fmt.Sprintf("%.3g (%s–%s)", benchreport.Median(sorted), text(0), text(last))
	}
	return text(0)
}

func runChild(index int, network string) (figures []float64) {
	command := exec.Command(must(os.Executable()), fmt.Sprint("-child=", index), "-transports="+network)
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	command.Dir, command.Stderr = must(os.MkdirTemp("", "hearsay-networks")), os.Stderr
	output, err := command.Output()
	check(os.RemoveAll(command.Dir))
	if err != nil {
		log.Fatalf("%s over %s: %v; a trial needs root, the command ip and /dev/net/tun", trials[index].name, network, err)
	}
	check(json.Unmarshal(output, &figures))
	return figures
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
