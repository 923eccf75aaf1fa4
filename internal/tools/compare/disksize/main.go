// Command disksize measures how the start and the memory of a map on disk depend on its size.
//
//	go run ./disksize -keys 100000,1000000
//
// It fills a map of one member for each size, in TMPDIR. Then the sizes take turns to start, and the table shows medians.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay/internal/system/rusage"
	"github.com/hearsay-gossip/hearsay/internal/tools/benchreport"
	"github.com/hearsay-gossip/hearsay/wire"
)

var (
	keyCounts  = flag.String("keys", "100000,1000000", "numbers of keys")
	valueBytes = flag.Int("bytes", 100, "size of a value")
	rounds     = flag.Int("rounds", 7, "number of starts of each size")
	readsAll   = flag.Bool("read", false, "read and check all values at the end")
	startDir   = flag.String("start", "", "only start the member in a directory, and print its time, CPU time and heap")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "disksize:", err)
		os.Exit(1)
	}
}

// sample is a map of one size, with the results of its starts.
type sample struct {
	dir  string
	keys int
	// The times are in milliseconds, and the heaps in bytes.
	times, cpus, heaps []int64
}

func run() error {
	if *startDir != "" {
		return withMember(*startDir, printStart)
	}
	folder, err := os.MkdirTemp("", "disksize")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	var samples []*sample
	for i, text := range strings.Split(*keyCounts, ",") {
		keys, err := strconv.Atoi(text)
		if err != nil || keys < 1 || *valueBytes < 0 {
			return errors.New("-keys and -bytes take positive numbers, as in -keys 1000,10000 -bytes 100")
		}
		samples = append(samples, &sample{dir: filepath.Join(folder, strconv.Itoa(i)), keys: keys})
	}
	steps := []func(*sample) error{(*sample).fill}
	for range max(*rounds, 1) {
		steps = append(steps, (*sample).restart)
	}
	if *readsAll {
		steps = append(steps, (*sample).check)
	}
	fmt.Print(benchreport.Header("Keys", "Files, MiB", "Start, ms", "CPU, ms", "Live heap, MiB", "Heap per key, bytes"))
	for _, step := range append(steps, (*sample).print) {
		for _, s := range samples {
			if err := step(s); err != nil {
				return err
			}
		}
	}
	return nil
}

func valueOf(key string) []byte {
	return bytes.Repeat([]byte(key), *valueBytes/len(key)+1)[:*valueBytes]
}

func (s *sample) fill() error {
	return s.forKeys(func(m member, key string) error {
		return m.values.Put(context.Background(), key, &wire.BytesValue{Value: valueOf(key)}, 0)
	})
}

func (s *sample) check() error {
	return s.forKeys(func(m member, key string) error {
		got, err := m.values.Get(context.Background(), key)
		if err == nil && !bytes.Equal(got.Value, valueOf(key)) {
			return fmt.Errorf("%s has a wrong value", key)
		}
		return err
	})
}

// forKeys starts the member, and calls a function for each key.
func (s *sample) forKeys(do func(m member, key string) error) error {
	clients := 64
	if *valueBytes < 1<<10 {
		clients = 256 // for fewer syncs
	}
	return withMember(s.dir, func(m member) error {
		problems := make([]error, clients)
		var all sync.WaitGroup
		for client := range clients {
			all.Go(func() {
				for i := client; i < s.keys && problems[client] == nil; i += clients {
					problems[client] = do(m, fmt.Sprintf("key-%012d", i))
				}
			})
		}
		all.Wait()
		return errors.Join(problems...)
	})
}

// restart starts the member in a new process.
func (s *sample) restart() error {
	child := exec.Command(os.Args[0], "-start", s.dir)
	child.Stderr = os.Stderr
	output, err := child.Output()
	if err != nil {
		return err
	}
	var took, cpu, heap int64
	_, err = fmt.Sscan(string(output), &took, &cpu, &heap)
	s.times, s.cpus, s.heaps = append(s.times, took), append(s.cpus, cpu), append(s.heaps, heap)
	return err
}

func printStart(m member) error {
	cpu := rusage.CPU()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	_, err := fmt.Println(m.startTime.Milliseconds(), cpu.Milliseconds(), stats.HeapAlloc)
	return err
}

func (s *sample) print() error {
	var size int64
	err := filepath.Walk(s.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			size += info.Size()
		}
		return err
	})
	heap := benchreport.Median(s.heaps)
	fmt.Print(benchreport.Row[any](s.keys, size>>20, benchreport.Median(s.times), benchreport.Median(s.cpus),
		heap>>20, heap/int64(s.keys)))
	return err
}
