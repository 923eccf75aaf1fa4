//go:build !linux

package main

import "log"

func main() { log.Fatal("election: network namespaces need Linux") }
