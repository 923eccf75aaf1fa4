//go:build !linux

package quic

import "syscall"

// enableTrains returns false: only Linux delivers trains.
func enableTrains(syscall.RawConn) bool { return false }

func trainPacketBytes([]byte) int { return 0 }
