// Package benchreport summarises samples, formats Markdown tables and puts them into pages, so that all comparisons report their
// results alike.
package benchreport
