package settings

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/config"
)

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

func handlerSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Records("agent.handlers", &a.Handlers.List,
			config.RecordForm[Handler]{Fields: handlerFields, Short: splitHandler, Check: checkHandler},
			"Methods that other members can call on this agent. Short form: `NAME=PROGRAM` or `NAME=URL`. Flag: `-handle`."),
		config.Directory("agent.schema", &a.Handlers.Schema,
			"Directory of your services' .proto files. Handlers and the HTTP API use JSON for the RPCs and topics defined there. Flag: `-schema`.").WithDefault("none"),
	}
}

func handlerFields(h *Handler) []config.Setting {
	return []config.Setting{
		config.Text("name", 1, 256, &h.Name, "The method name, such as `config/reload`, or an RPC or service from `agent.schema`.").Required(),
		config.Program("program", &h.Program, "Program to run for each call, with its arguments.").WithDefault("none"),
		config.Text("url", 1, 4096, &h.URL, "Local URL to forward each call to, such as `http://127.0.0.1:8080/reload`. An alternative to `program`.").WithDefault("none"),
		config.Duration("timeout", 10*time.Millisecond, 24*time.Hour, 30*time.Second, &h.Timeout, "Time limit for one run, and separately for the wait before it. The caller's deadline applies if it is earlier, unless `stop_on` is `timeout`."),
		config.Number("limit", "processes", 1, 256, 8, &h.Limit, "Maximum number of concurrent runs of the program. Additional calls wait."),
		config.Choice("stop_on", []string{StopOnCancel, StopOnDeadline, StopOnTimeout}, &h.StopOn,
			"What stops a call that has begun. `timeout`: only that. `deadline`: also the caller's deadline and the agent's stop. `cancel`: also a caller that cancels or is gone.").WithDefault("deadline; cancel with url"),
	}
}

// urlStart matches the start of any URL, so that one with the wrong scheme is not taken for a program.
var urlStart = regexp.MustCompile(`^[A-Za-z]\w+://`)

func splitHandler(entry string) (map[string]string, error) {
	name, target, ok := splitNamed(entry)
	switch {
	case !ok:
		return nil, fmt.Errorf("%q lacks a name or a program: write it like uptime=/usr/bin/uptime or reload=http://127.0.0.1:8080/reload", withoutArguments(entry))
	case urlStart.MatchString(target):
		return map[string]string{"name": name, "url": target}, nil
	}
	return map[string]string{"name": name, "program": target}, nil
}

func checkHandler(h *Handler, _ []Handler) error {
	if (h.Program == "") == (h.URL == "") {
		return errors.New("give either program or url")
	}
	return nil
}
