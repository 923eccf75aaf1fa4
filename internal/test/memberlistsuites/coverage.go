package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// callsOfCreate reads from a profile of coverage how often the function Create of the
// replacement was called. folder has the source of the replacement.
func callsOfCreate(folder, profile string) (int, error) {
	position, err := positionOfCreate(folder)
	if err != nil {
		return 0, err
	}
	blocks, err := os.ReadFile(profile)
	if err != nil {
		return 0, fmt.Errorf("the tests have not ended in order: %w", err)
	}
	// A line is "file:line.column,line.column statements count".
	block := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(memberlist+"/"+position) + `\.\S+ \d+ (\d+)$`).FindSubmatch(blocks)
	if block == nil {
		return 0, fmt.Errorf("the tests were not compiled with the bridge: %s lacks %s", profile, position)
	}
	return strconv.Atoi(string(block[1]))
}

// positionOfCreate returns "file:line" of the function Create.
func positionOfCreate(folder string) (string, error) {
	files, _ := filepath.Glob(filepath.Join(folder, "*.go")) // the pattern is valid
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		lines := strings.Split(string(source), "\n")
		if i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "func Create(") }); i >= 0 {
			return fmt.Sprintf("%s:%d", filepath.Base(file), i+1), nil
		}
	}
	return "", fmt.Errorf("%s has no function Create: run make generate", folder)
}
