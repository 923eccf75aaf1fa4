// Package manual reads the Markdown pages of the repository, for tests that check their links or run their examples.
package manual
