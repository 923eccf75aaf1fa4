package docs_test

// An operator can look up each warning and error: it names the kind of its finding, or has a row in the page of log
// messages. This file compares the manual with the calls that logs_source_test.go finds.

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	logPage      = "reference/log-messages.md"
	findingsPage = "reference/findings.md"
)

// indirect says what a call logs if the call itself does not show that. Only one field is set.
type indirect struct {
	// isForwarded: the call is in one of the logFunctions, whose callers are checked, or passes on a finished line.
	isForwarded bool
	// declaredIn has packages. The call logs those of their constants that a comment calls "Log messages".
	declaredIn []string
	// field is a field of a struct. The call logs the values that its package gives to that field.
	field    string
	messages []string
	// kind is the finding that a line of the memberlist bridge names in its text.
	kind string
	// explanation is a part of the sentence in logPage about messages that have no fixed beginning.
	explanation string
}

// indirectCalls has these calls by their file and the expression for their message.
var indirectCalls = map[string]indirect{
	"driver.go: message":                                       {isForwarded: true},
	`hearsaymemberlist/log.go: "%s"`:                           {isForwarded: true},
	`hearsaymemberlist/log.go: "[%s] memberlist: hearsay: %s"`: {isForwarded: true},
	"hearsaymemberlist/log.go: line":                           {isForwarded: true},
	"internal/agent/daemon/check_host.go: message":             {isForwarded: true},
	"internal/sim/service.go: message":                         {isForwarded: true},
	"internal/system/logqueue/queue.go: record.Message":        {isForwarded: true},
	"placement/settings.go: message":                           {isForwarded: true},
	"transport/internal/mismatch/log.go: cause":                {isForwarded: true},

	"transport/tcp/problems.go: r.message":          {declaredIn: []string{"transport/tcp", "transport/internal/certs"}},
	"internal/node/seeds/watch.go: problem.message": {field: "message"},
	`internal/agent/program/journal.go: j.kind + " failed"`: {
		messages: []string{"handler failed", "event handler failed", "key handler failed", "message handler failed"},
	},

	`hearsaymemberlist/census.go: "%s"`:                                                  {kind: "memberlist_late_key"},
	`hearsaymemberlist/original.go: "%q at %v runs plain memberlist: %s: %s finding=%s"`: {kind: "memberlist_step_skipped"},

	"app/server.go: log.Handler()":                                       {explanation: "Errors that begin with `http:`"},
	"internal/operate/httpserver/serve.go: logqueue.Wrap(log).Handler()": {explanation: "Errors that begin with `http:`"},

	"internal/config/warning.go: warning.Error()":                     {explanation: "A warning that begins with a file, a variable or a flag"},
	`internal/agent/daemon/log.go: a.Command + ": " + result.Error()`: {explanation: "its last line has the command and the error"},
	`hearsaymemberlist/sockets.go: "[ERR] memberlist: hearsay: %v"`:   {explanation: "the errors of its sockets"},
}

func TestEveryWarningCanBeLookedUp(t *testing.T) {
	product, page := readProduct(t), read(t, logPage)
	quotes, kinds := firstColumn(page), firstColumn(read(t, findingsPage))
	quoted, unusedCalls := map[string][]string{}, maps.Clone(indirectCalls)
	for _, w := range product.warnings() {
		if how, isIndirect := indirectCalls[w.key]; isIndirect {
			delete(unusedCalls, w.key)
			w = product.follow(w, how)
			if !strings.Contains(page, how.explanation) {
				t.Errorf("%s: %s no longer says %q", w.position, logPage, how.explanation)
			}
		}
		for _, kind := range w.kinds {
			if kind != kindOfFinding && !slices.Contains(kinds, kind) {
				t.Errorf("%s: the kind %q needs a row in %s", w.position, kind, findingsPage)
			}
		}
		for _, message := range w.messages {
			found := slices.DeleteFunc(slices.Clone(quotes), func(quote string) bool { return !isQuoteOf(quote, message) })
			for _, quote := range found {
				quoted[quote] = append(quoted[quote], message)
			}
			switch {
			case len(w.kinds) > 0, len(found) > 0: // it can be looked up
			case strings.HasPrefix(message, unknown):
				t.Errorf("%s: the message is not known: begin it with a constant, or add %#q to indirectCalls", w.position, w.key)
			default:
				t.Errorf(`%s: %q needs the attribute "finding", or a row in %s`, w.position, message, logPage)
			}
		}
	}
	for key := range unusedCalls {
		t.Errorf("indirectCalls has %#q, which no longer exists", key)
	}
	for _, quote := range quotes {
		switch messages := slices.Compact(slices.Sorted(slices.Values(quoted[quote]))); {
		case len(messages) == 0:
			t.Errorf("%s has a row for %q, but no warning or error begins so", logPage, quote)
		case len(messages) > 1 && !strings.HasSuffix(quote, unknown):
			t.Errorf("%s has one row for %q: quote more of each, or end %q with %s", logPage, messages, quote, unknown)
		}
	}
}

// Many warnings log the kind of a Finding that another function has made, so all kinds need their rows.
func TestEveryKindOfFindingIsExplained(t *testing.T) {
	rows, kinds := firstColumn(read(t, findingsPage)), readProduct(t).kindsOfFindings()
	for _, row := range rows {
		if !slices.Contains(kinds, row) {
			t.Errorf("%s has a row for %q, but kindsOfFindings does not find that kind in the source", findingsPage, row)
		}
	}
	for _, kind := range kinds {
		if !slices.Contains(rows, kind) {
			t.Errorf("the kind %q needs a row in %s", kind, findingsPage)
		}
	}
}

var (
	firstCell = regexp.MustCompile(`(?m)^\|[^|]*`)
	codeSpan  = regexp.MustCompile("`([^`]+)`")
)

// firstColumn returns the texts that the tables of a page have as code in their first column.
func firstColumn(page string) (texts []string) {
	for _, cell := range firstCell.FindAllString(page, -1) {
		for _, span := range codeSpan.FindAllStringSubmatch(cell, -1) {
			texts = append(texts, span[1])
		}
	}
	return texts
}

// isQuoteOf reports whether a message begins with a quote. That must end with a clause, or show that text is left out.
func isQuoteOf(quote, message string) bool {
	beginning, isCut := strings.CutSuffix(quote, unknown)
	rest, ok := strings.CutPrefix(message, beginning)
	return ok && (isCut || rest == "" || strings.ContainsAny(rest[:1], ",:;"))
}
