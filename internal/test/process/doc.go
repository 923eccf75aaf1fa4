// Package process builds and runs the child processes of tests and benchmarks.
//
// The caller prepares an [exec.Cmd]. A benchmark passes it to [Start], and calls [Process.Kill] at its end. A test passes it
// to [StartIn], which kills the process with the test, and shows its log after a failure. [StartPiped] and [StartPipedIn]
// are for a process that answers commands.
package process
