package supervisor

import (
	"encoding/json"
	"io"
)

// Argument is the first argument of a process that must call Main with the others.
const Argument = "lock-supervisor"

// Result tells how a run has ended. No process of the program is left.
type Result struct {
	Outcome Outcome
	// Code is the exit code after Exited, as a shell reports it.
	Code int
	// Reason explains Lost and NotStarted.
	Reason string
}

// Outcome is the kind of a Result.
type Outcome int

// The outcomes.
const (
	// Exited: the program has ended within its lease.
	Exited Outcome = iota
	// Lost: the lease has ended first.
	Lost
	// NotStarted: the system could not start the program.
	NotStarted
	// Canceled: a signal has come before the start.
	Canceled
)

// order is a message to the supervisor. The first has the variables of the program, and each later one another field.
type order struct {
	Variables []string
	// Lease or Lost answers the supervisor's question.
	Lease  *Lease
	Lost   string
	Signal int
}

// report is a message from the supervisor. The last has a result, and all others ask for a renewal.
type report struct {
	// Program is the process ID, or 0 before the start.
	Program int
	Result  *Result
}

// send ignores errors, because the end of the other process shows when reading from it.
func send[M order | report](w io.Writer, message M) { _ = json.NewEncoder(w).Encode(message) }

// receive returns the messages of a pipe. It closes the channel at the pipe's end.
func receive[M order | report](r io.Reader) <-chan M {
	messages := make(chan M)
	go func() {
		defer close(messages)
		for decoder := json.NewDecoder(r); ; {
			var message M
			if decoder.Decode(&message) != nil {
				return
			}
			messages <- message
		}
	}()
	return messages
}
