package settings

import "time"

// Handlers has the settings for the handlers of calls.
type Handlers struct {
	List []Handler
	// Schema is the folder with .proto files, or empty.
	Schema string
}

// Handler answers the calls of a method, or of all rpcs of a service. It has a Program or a URL.
type Handler struct {
	Name, Program, URL string
	// Timeout limits a call, with its wait for a free place.
	Timeout time.Duration
	// Limit is the number of processes of Program that run at the same time.
	Limit int
	// StopOn is one of the constants with that prefix, or empty for the default of a program or a URL.
	StopOn string
}

// What stops a handler that has begun. Each includes the following ones.
const (
	// StopOnCancel: the caller cancels the call, or is gone. It is the default for a URL.
	StopOnCancel = "cancel"
	// StopOnDeadline: the caller's deadline comes, or the agent stops. It is the default for a program.
	StopOnDeadline = "deadline"
	// StopOnTimeout: the handler's own timeout expires.
	StopOnTimeout = "timeout"
)
