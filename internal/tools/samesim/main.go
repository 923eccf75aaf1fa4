// Command samesim shows that a change leaves all simulations as they were. It runs each quick and slow test at a commit
// and in the working tree, and compares the fingerprints, which cover every simulated datagram and event with its time.
//
// Usage:
//
//	go run ./internal/tools/samesim [-base COMMIT] [-head COMMIT] [-run REGEXP] [FOLDER...]
//
// The results of a commit are kept in the user's cache folder, so a second comparison runs only the working tree.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
)

// simulated has the packages that are compared by default.
var simulated = []string{
	"membership", "internal/protocol/calls", "internal/sim/scenario", "internal/test/nodetest", "sim",
	"clusterstate", "topic", "quorum", "placement", "placement/placementtest", "placement/sharded", "placement/sharded/shardedtest",
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "samesim:", err)
		os.Exit(1)
	}
}

func run() error {
	baseName := flag.String("base", "HEAD", "the `commit` before the change")
	headName := flag.String("head", "", "the `commit` after the change (default: the working tree)")
	pattern := flag.String("run", "", "compare only the tests that match this `regexp`")
	flag.Parse()
	selected, err := regexp.Compile(*pattern)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	folders := flag.Args()
	if len(folders) == 0 {
		folders = simulated
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	cache = filepath.Join(cache, "hearsay-samesim")
	base, err := openTree(".", *baseName, cache)
	if err != nil {
		return err
	}
	head, err := openTree(".", *headName, cache)
	if err != nil {
		return err
	}
	return compareTrees(os.Stdout, base, head, folders, selected)
}

// compareTrees prints a summary for each package, and returns an error unless all simulations are equal.
func compareTrees(out io.Writer, base, head tree, folders []string, selected *regexp.Regexp) error {
	equal, problems := 0, 0
	for _, folder := range folders {
		before, err := base.results(folder, selected)
		if err != nil {
			return err
		}
		after, err := head.results(folder, selected)
		if err != nil {
			return err
		}
		c := compare(before, after)
		c.print(out, folder)
		equal += c.equalTests
		problems += len(c.different) + len(c.failed)
	}
	switch {
	case problems > 0:
		return fmt.Errorf("%d tests differ or fail", problems)
	case equal == 0:
		return errors.New("no simulation was compared: name a folder with simulated tests, such as membership")
	}
	return nil
}
