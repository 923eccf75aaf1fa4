//go:build !linux

package main

import "log"

func main() { log.Fatal("map: the counters of processes need Linux") }
