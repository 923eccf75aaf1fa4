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
}
