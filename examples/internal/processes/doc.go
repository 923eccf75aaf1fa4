// Package processes runs the members of an example as processes of its tests.
package processes
