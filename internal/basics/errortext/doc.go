// Package errortext keeps error messages readable: it limits lists of problems, and removes nested package prefixes.
package errortext
