package settings

import "time"

// Service has the settings for the service beside the agent.
type Service struct {
	Checks []Check
	// ChangesFile keeps the changes made at run time. It may be empty.
	ChangesFile string
}

// Check is a health check. Exactly one of HTTP, TCP, Program and TTL is set.
type Check struct {
	Name string
	// HTTP is a URL, TCP a host with a port, and Program a command line.
	HTTP, TCP, Program string
	// TTL is the time for which a renewal by the service is valid. Such a check makes no attempts.
	TTL               time.Duration
	Interval, Timeout time.Duration
	// Failures is the number of attempts that must fail in a row.
	Failures int
	// Services are those that the check covers. Without any, it covers the member.
	Services []string
	// Warnings: exit code 1 and HTTP status 429 are warnings, not failures.
	Warnings bool
	// TLSServerName, CAFile and Headers belong to HTTP. The values of Headers are secret.
	TLSServerName, CAFile string
	Headers               map[string]string
}
