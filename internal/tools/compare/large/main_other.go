//go:build !linux

package main

import "log"

func main() {
	log.Fatal("large: each member needs a loopback address of its own; run this command on Linux")
}
