// Package presence tests the code that is generated with -presence=value. The packages byvalue and byflag have the
// code of testdata/presence with each meaning.
package presence
