package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/hearsay-gossip/hearsay/internal/basics/notation"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/protocol/records"
)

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

// With these defaults, a check fails at most 2 s after its service has died, and 3 s after it has begun to hang.
const (
	defaultCheckInterval = time.Second
	defaultCheckFailures = 2
)

func serviceSettings(a *Agent) []config.Setting {
	return []config.Setting{
		config.Records("agent.checks", &a.Service.Checks,
			config.RecordForm[Check]{Fields: checkFields, Short: shortCheck, Check: completeCheck},
			"Health checks, each with exactly one of `http`, `tcp`, `program` and `ttl`. A check's `services`, or else the member, are "+
				"unhealthy until it has passed, and whenever it fails. Short forms: `nginx@web+api=http://127.0.0.1:8080/health`, `postgres@db=tcp://127.0.0.1:5432`, "+
				"and for the whole member `job=ttl:30s`, `disk=./check-disk`. Flag: `-health-check`."),
		config.File("agent.changes_file", &a.Service.ChangesFile,
			"File that persists run-time changes to services, labels, roles, version and health, and TTL renewals, across restarts. May contain "+
				"`{node_id}`. Flag: `-changes-file`.").WithDefault("`changes.json` in `data_dir`, if that is set"),
	}
}

func checkFields(c *Check) []config.Setting {
	return []config.Setting{
		config.Parsed("name", "text", parseCheckName, &c.Name, "The name of the check: up to 64 letters, digits, dots, hyphens and underscores.").Required(),
		config.Parsed("http", "URL", parseCheckURL, &c.HTTP, "Passes if a GET request returns a 2xx status. Redirects are not followed, and no proxy is used.").WithDefault("none"),
		config.Parsed("tcp", "host:port", parseCheckAddress, &c.TCP, "Passes if a TCP connection succeeds. A bare port refers to 127.0.0.1.").WithDefault("none"),
		config.Program("program", &c.Program, "Passes if this program, executed without a shell, exits with code 0.").WithDefault("none"),
		config.Duration("ttl", 100*time.Millisecond, 7*24*time.Hour, 0, &c.TTL, "Passes for this long after each `hearsay renew`.").WithDefault("none"),
		config.Duration("interval", 100*time.Millisecond, 24*time.Hour, 0, &c.Interval, "Time between the starts of consecutive attempts. Attempts never overlap.").WithDefault(config.FormatDuration(defaultCheckInterval)),
		config.Duration("timeout", 10*time.Millisecond, time.Hour, 0, &c.Timeout, "Time limit for one attempt.").WithDefault("`interval`, within 1s to 10s"),
		config.Number("failures", "attempts", 1, 100, 0, &c.Failures, "Number of consecutive failed attempts after which a passing check fails.").WithDefault(strconv.Itoa(defaultCheckFailures)),
		config.List("services", "list of names", parseCheckService, &c.Services, "The services that the check covers. A failure then leaves the member and its other services available.").AsText().WithDefault("the whole member"),
		config.Boolean("warnings", &c.Warnings, "Treats exit code 1, as in Nagios plugins, and HTTP status 429 as a warning: `degraded`, but still available."),
		config.Parsed("tls_server_name", "host name", parseServerName, &c.TLSServerName, "The name to send in the TLS handshake, and to expect in the certificate.").WithDefault("the host of the URL"),
		config.File("ca_file", &c.CAFile, "PEM file with the only CAs to trust for HTTPS. It is read for each attempt.").WithDefault("the host's CAs"),
		config.SecretTexts("headers", &c.Headers, "HTTP request headers, such as `Host` or `Authorization`. Their values are not printed or logged, and neither is the response body."),
	}
}

// shortCheck returns the fields of NAME=TARGET or NAME@SERVICE+SERVICE=TARGET.
func shortCheck(text string) (map[string]string, error) {
	head, target, ok := strings.Cut(text, "=")
	if first, _, hasArguments := strings.Cut(strings.TrimSpace(head), " "); !ok || hasArguments || strings.Contains(head, "://") { // these may be secret
		return nil, fmt.Errorf("%q has no name: write it like web=http://127.0.0.1:8080/health", withoutCredentials(first))
	}
	if _, err := netip.ParseAddrPort(target); err == nil {
		return nil, fmt.Errorf("%s is an address, not a program: write %s=tcp://%[1]s, or give a URL", target, notation.Abridge(head))
	}
	name, services, hasServices := strings.Cut(strings.TrimSpace(head), "@")
	fields := map[string]string{"name": name}
	if hasServices {
		fields["services"] = strings.ReplaceAll(services, "+", ",")
	}
	switch scheme, rest, _ := strings.Cut(strings.TrimSpace(target), ":"); strings.ToLower(scheme) {
	case "http", "https":
		fields["http"] = target
	case "tcp", "ttl":
		fields[strings.ToLower(scheme)] = strings.TrimPrefix(rest, "//")
	default:
		fields["program"] = target
	}
	return fields, nil
}

// completeCheck checks the fields of a check against each other, and adds the defaults.
func completeCheck(c *Check, earlier []Check) error {
	kinds := slices.DeleteFunc([]bool{c.HTTP != "", c.TCP != "", c.Program != "", c.TTL != 0}, func(isSet bool) bool { return !isSet })
	switch {
	case len(kinds) != 1:
		return fmt.Errorf("has %d of http, tcp, program and ttl: give exactly one", len(kinds))
	case slices.ContainsFunc(earlier, func(other Check) bool { return other.Name == c.Name }):
		return fmt.Errorf("another check has the name %q: give each its own", c.Name)
	case c.TTL != 0 && (c.Interval != 0 || c.Timeout != 0 || c.Failures != 0):
		return errors.New("a check with ttl makes no attempts: remove interval, timeout and failures")
	case c.Services != nil && len(c.Services) == 0:
		return errors.New("services is empty: name some, or omit it to cover the whole member")
	case c.Warnings && c.HTTP == "" && c.Program == "":
		return errors.New("warnings applies only to http and program: remove it")
	case len(c.Headers) > 0 && c.HTTP == "":
		return errors.New("headers applies only to http: remove it")
	case (c.TLSServerName != "" || c.CAFile != "") && !strings.HasPrefix(strings.ToLower(c.HTTP), "https:"):
		return errors.New("tls_server_name and ca_file apply only to HTTPS: give a URL with https://, or remove them")
	case c.TTL == 0:
		c.Interval, c.Failures = cmp.Or(c.Interval, defaultCheckInterval), cmp.Or(c.Failures, defaultCheckFailures)
		c.Timeout = cmp.Or(c.Timeout, min(max(c.Interval, time.Second), 10*time.Second))
	}
	return checkHeaders(c.Headers)
}

var headerName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

// checkHeaders quotes no value, and no invalid name, which may contain one.
func checkHeaders(headers map[string]string) error {
	isSet := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		switch value := headers[name]; {
		case !headerName.MatchString(name):
			return errors.New("headers: a name is not valid in HTTP: write a line like `Authorization: Bearer TOKEN` for each")
		case isSet[strings.ToLower(name)]:
			return fmt.Errorf("headers: %s is set twice: keep one", name)
		case strings.ContainsFunc(value, unicode.IsControl):
			return fmt.Errorf("headers: the value of %s has a line break or another control character: remove it", name)
		}
		isSet[strings.ToLower(name)] = true
	}
	return nil
}

func parseCheckService(name string) (string, error) {
	return name, records.CheckServiceName(name)
}

func parseServerName(name string) (string, error) {
	if !notation.IsHost(name) {
		return "", fmt.Errorf("%q is not a host name: write it like web.example.com", notation.Abridge(name))
	}
	return name, nil
}

var checkName = regexp.MustCompile(`^\w[\w.-]{0,63}$`)

func parseCheckName(name string) (string, error) {
	if !checkName.MatchString(name) {
		return "", fmt.Errorf("%q is not a valid check name: give up to 64 letters, digits, dots, hyphens and underscores, such as web", notation.Abridge(name))
	}
	return name, nil
}

func parseCheckURL(text string) (string, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() != "" && !isCheckPort(u.Port()):
		return "", fmt.Errorf("%q is not a URL: write it like http://127.0.0.1:8080/health", withoutCredentials(text))
	case u.User != nil:
		return "", errors.New("the URL has a user or a password, and URLs are not secret: give an Authorization line in headers instead")
	}
	return text, nil
}

func parseCheckAddress(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		port = text
	}
	host = cmp.Or(host, "127.0.0.1")
	if !isCheckPort(port) || !notation.IsHost(host) {
		return "", fmt.Errorf("%q is neither a port nor host:port: write it like 5432 or 10.0.0.7:5432", withoutCredentials(text))
	}
	return net.JoinHostPort(host, port), nil
}

func isCheckPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port != 0
}
