package testenv

import (
	"fmt"
	"os"
	"strconv"
)

// ShiftVariable is the environment variable with the number that [Seed] adds.
const ShiftVariable = "TEST_SEED_SHIFT"

// Seed returns base plus the value of [ShiftVariable]. Every seed of a test passes through it once.
// It panics if the variable is not a number, because a run with the usual seeds would look like a
// success with others.
func Seed(base uint64) uint64 {
	// The cache of go test notices only variables that are read while tests run.
	text := os.Getenv(ShiftVariable)
	if text == "" {
		return base
	}
	shift, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("%s=%q is not a whole number from 0 up: use for example %[1]s=1000", ShiftVariable, text))
	}
	return base + shift
}
