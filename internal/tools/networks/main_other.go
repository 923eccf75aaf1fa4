//go:build !linux

package main

import "log"

func main() { log.Fatal("networks: network namespaces need Linux; use a privileged container") }
