// Package property runs the property tests of package rapid with a seed of package testenv, so that
// a run can be repeated, and one variable shifts these seeds with all others.
package property
