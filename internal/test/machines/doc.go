// Package machines tests that agents for amd64, 386 and arm64 agree in one cluster. "make machines-test" runs it, on
// Linux for amd64 with qemu-user.
package machines
