package checks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/agent/program"
)

// maxOutputBytes is the most that a check keeps of the output of an attempt.
const maxOutputBytes = 512

// ellipsis ends an output that was longer.
const ellipsis = "..."

// warningExitCode is WARNING of a Nagios plugin.
const warningExitCode = 1

// stopPatience is how long a program that is slow to stop can delay the failure of its check. It still gets its grace time.
const stopPatience = 500 * time.Millisecond

// attempt tries a check once.
func (m *Monitor) attempt(ctx context.Context, c Check) (result hearsay.Health, output string) {
	output, err := m.probe(ctx, c)
	switch {
	case err == nil:
		return hearsay.HealthHealthy, output
	case c.Warnings && isWarning(err):
		return hearsay.HealthDegraded, cmp.Or(output, err.Error())
	}
	return hearsay.HealthUnhealthy, strings.TrimSuffix(err.Error()+": "+output, ": ")
}

// retry is attempt for a check whose last attempt has failed.
func (m *Monitor) retry(ctx context.Context, c Check) (result hearsay.Health, output string) {
	if c.Program != "" {
		select {
		case m.retries <- struct{}{}:
			defer func() { <-m.retries }()
		case <-ctx.Done(): // the program does not start
		}
	}
	return m.attempt(ctx, c)
}

func isWarning(err error) bool {
	if exit, ok := errors.AsType[*program.ExitError](err); ok {
		return exit.Code == warningExitCode
	}
	status, ok := errors.AsType[*statusError](err)
	return ok && status.code == http.StatusTooManyRequests
}

// probe returns no error if a check passes.
func (m *Monitor) probe(ctx context.Context, c Check) (output string, err error) {
	if c.Program != "" {
		return m.runProgram(ctx, c) // its timeout does not include a wait for other programs
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if c.HTTP != "" {
		output, err = m.get(ctx, c)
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

func (m *Monitor) runProgram(ctx context.Context, c Check) (output string, err error) {
	p, err := program.Parse(c.Program, c.directory)
	if err != nil {
		return "", err
	}
	result, err := m.runner.Run(ctx, p, program.Job{
		Timeout: c.Timeout, Patience: stopPatience, Series: c.Name, Variables: map[program.Variable]string{"CHECK": c.Name},
	})
	m.cfg.Node.Logger().Debug("check program has run", "check", c.Name, "program", p.String(), "output", asText(string(result.Output)), "error", err)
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
	if len(output) > maxOutputBytes {
		output = output[:maxOutputBytes-len(ellipsis)] + ellipsis
	}
	return strings.ToValidUTF8(output, "")
}
