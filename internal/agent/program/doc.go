// Package program runs the programs that the configuration of an agent names: handlers of calls, hooks and checks.
//
// No shell is involved. The path and the arguments come from the configuration only. What other members say reaches
// a program on its standard input, or as the value of an environment variable whose name begins with [Prefix].
//
// A program runs in a process group of its own, or on Windows in a job. When it exits or is stopped, the processes in the
// group get SIGTERM, and SIGKILL after a grace time. A [Run] is over when all have ended. On Linux and Windows, the system
// kills them if the agent is killed, unless that happens between the start of a program and the first byte of its input. A
// process escapes with setsid. It also does with setpgid, except on Linux while the agent runs.
package program
