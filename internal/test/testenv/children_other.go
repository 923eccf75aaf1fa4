//go:build !unix

package testenv

// hasHadChildren gives the safe answer on systems that do not count the children of a process.
func hasHadChildren() bool { return true }
