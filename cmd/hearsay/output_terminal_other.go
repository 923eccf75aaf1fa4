//go:build !unix

package main

import "os"

// terminalSize returns zeros, for an unknown size.
func terminalSize(*os.File) (width, height int) { return 0, 0 }
