// Package terminal prints texts and tables so that what others have written stays text.
package terminal
