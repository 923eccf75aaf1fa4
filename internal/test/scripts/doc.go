// Package scripts tests the Makefile and the scripts in .ci, with stand-ins for their slow parts.
package scripts
