// Package testproto compiles schemas within tests, for members that describe their types without generated code.
package testproto
