// Package control defines what the program member reads from its standard input and writes to
// its standard output. Each line is one value in JSON.
package control
