package checks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"unicode"

	"github.com/hearsay-gossip/hearsay/internal/agent/program"
	"github.com/hearsay-gossip/hearsay/internal/agent/settings"
)

// maxOutputBytes is the most that a check keeps of the output of an attempt.
const maxOutputBytes = 512

// Check is a check of the configuration.
type Check struct {
	settings.Check
	// directory is that of its program.
	directory string
}

// Prepare returns the checks of a configuration. Their programs must exist. directory is that of program.Parse.
func Prepare(all []settings.Check, directory string) (checks []Check, err error) {
	for _, s := range all {
		checks = append(checks, Check{s, directory})
		if s.Program == "" {
			continue
		}
		p, problem := program.Parse(s.Program, directory)
		if problem == nil {
			problem = p.Check()
		}
		if problem != nil {
			err = errors.Join(err, fmt.Errorf("the check %s: %w", s.Name, problem))
		}
	}
	return checks, err
}

func (c Check) kind() string {
	switch {
	case c.HTTP != "":
		return "http"
	case c.TCP != "":
		return "tcp"
	case c.Program != "":
		return "program"
	}
	return "ttl"
}

// attempt tries a check once. The error is nil if it has passed.
func (m *Monitor) attempt(ctx context.Context, c Check) (output string, err error) {
	if c.Program != "" {
		return m.runProgram(ctx, c) // its timeout does not include a wait for other programs
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if c.HTTP != "" {
		output, err = m.get(ctx, c.HTTP)
	} else {
		output, err = m.connect(ctx, c.TCP)
	}
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		err = fmt.Errorf("no answer within %v", c.Timeout)
	}
	return output, err
}

func (m *Monitor) connect(ctx context.Context, address string) (output string, err error) {
	connection, err := m.cfg.Dial(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	_ = connection.Close()
	return "connected to " + address, nil
}

// get uses a new connection, as a new client of the service would. A transport follows no redirect.
func (m *Monitor) get(ctx context.Context, target string) (output string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("User-Agent", "hearsay-check")
	// A transport goes on with a connection after the end of its request. This one ends with the attempt.
	dial := func(_ context.Context, network, address string) (net.Conn, error) {
		connection, err := m.cfg.Dial(ctx, network, address)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = connection.Close() })
		}
		return connection, err
	}
	transport := http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 64 << 10}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return "", cmp.Or(ctx.Err(), err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxOutputBytes))
	output = strings.TrimSuffix("HTTP "+answer.Status+": "+string(body), ": ")
	switch class := answer.StatusCode / 100; {
	case class == 3:
		return "", fmt.Errorf("HTTP %s: checks do not follow redirects: give the final URL", answer.Status)
	case class != 2:
		return "", errors.New(output)
	case err != nil:
		return "", cmp.Or(ctx.Err(), err)
	}
	return output, nil
}

func (m *Monitor) runProgram(ctx context.Context, c Check) (output string, err error) {
	p, err := program.Parse(c.Program, c.directory)
	if err != nil {
		return "", err
	}
	result, err := m.runner.Run(ctx, p, program.Job{Timeout: c.Timeout, Variables: map[program.Variable]string{"CHECK": c.Name}})
	return string(result.Output), err
}

// asText returns the beginning of an output as one line of printable text.
func asText(output string) string {
	output = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case !unicode.IsPrint(r):
			return '?'
		}
		return r
	}, output[:min(len(output), 2*maxOutputBytes)])
	output = strings.Join(strings.Fields(output), " ")
	return strings.ToValidUTF8(output[:min(len(output), maxOutputBytes)], "")
}
