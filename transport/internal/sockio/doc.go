// Package sockio makes the system calls of busy sockets cheaper.
//
// Go's monitor thread sleeps while a process is idle, and the next ordinary system call wakes it. A process that is idle
// between thousands of small calls per second spends a tenth of its CPU time on that. A raw system call does not tell
// the scheduler, and is safe if it cannot block.
//
// But the monitor also preempts goroutines, and sleeps until the next timer of the process. After a raw read, a handler that
// computes could keep the protocol from running for that long. So system calls are raw only while a [Window] is open,
// whose timer limits that sleep. The monitor then behaves as in a process that is never idle: it can take 20 ms to
// notice a goroutine that computes, or that blocks in a system call.
package sockio
