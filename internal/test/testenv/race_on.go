//go:build race

package testenv

// HasRaceDetector reports whether the program was built with -race.
const HasRaceDetector = true
