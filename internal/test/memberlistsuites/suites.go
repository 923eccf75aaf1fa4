package main

import (
	"path"
	"slices"
	"strings"
)

// What the tests run on: memberlist itself, or a mode of the bridge.
const (
	plain = "plain"
	both  = "both"
	alone = "alone"
)

// suite is a package of another project whose tests use memberlist.
type suite struct {
	// module is the folder of the module that requires the project.
	module string
	// path is the import path of the package.
	path string
	// tags are the build tags that the project needs on the bridge.
	tags string
	// modes are those in which the tests have to pass. nil means both and alone.
	modes []string
	// omitted are tests that are not started, each with the reason.
	omitted map[string]string
	// exceptions are tests that need not pass.
	exceptions []exception
}

// exception allows a test another outcome than a pass.
type exception struct {
	test    string
	outcome outcome
	// on limits the exception to plain memberlist or to modes of the bridge. nil means all.
	on []string
	// symptom is a text that the output of the run must contain. It keeps the exception from hiding other failures.
	symptom string
	because string
}

const tenMilliseconds = "it allows 10 ms for the start of an agent and its Join, and the bridge can take longer, because hearsay joins too"

var suites = []suite{
	{
		module: "serf", path: "github.com/hashicorp/serf/serf",
		exceptions: []exception{
			{test: "TestSnapshotter_slowDiskNotBlockingEventCh", outcome: skipped, because: "serf always skips it"},
		},
	},
	{
		module: "serf", path: "github.com/hashicorp/serf/cmd/serf/command/agent",
		omitted: map[string]string{"TestSyslogFilter": "it writes to the machine's syslog, and does not use memberlist"},
		exceptions: []exception{
			{test: "TestCommandRun_join", outcome: failed, on: []string{both, alone}, symptom: "bad: []serf.Member", because: tenMilliseconds},
			{test: "TestCommandRun_retry_join", outcome: failed, on: []string{both, alone}, symptom: "bad: []serf.Member", because: tenMilliseconds},
		},
	},
	{
		module: "serf", path: "github.com/hashicorp/serf/cmd/serf/command",
		exceptions: []exception{
			{test: "TestForceLeaveCommandRun_prune", outcome: failed, symptom: "should have 1 members",
				because: "it does not wait for the goroutine of serf that prunes the member, and fails as often without the bridge"},
		},
	},
	{module: "alertmanager", path: "github.com/prometheus/alertmanager/cluster"},
	{
		module: "dskit", path: "github.com/grafana/dskit/kv/memberlist", tags: "grafana_memberlist",
		// Four tests fail in the mode alone. One mixes labels, which hearsay cannot do. Three leave the
		// AcquireWriterTimeout of dskit's transport at 0, so that it drops many packets. memberlist
		// then gets by with its streams, but hearsay has only packets.
		modes: []string{both},
		exceptions: []exception{
			{test: "TestJoinMembersWithRetryBackoff", outcome: failed, symptom: "bind: address already in use",
				because: "it binds ports seconds after it has found them free, and another test has taken one"},
		},
	},
}

// runsOn returns what the tests run on: what the user has chosen, or else the suite's modes.
func (s suite) runsOn(chosen []string) []string {
	switch {
	case len(chosen) > 0:
		return chosen
	case s.modes != nil:
		return s.modes
	}
	return []string{both, alone}
}

// excuse returns the reason why a test may have an outcome, or "".
func (s suite) excuse(test string, o outcome, on, printed string) string {
	for _, e := range s.exceptions {
		if e.test == test && e.outcome == o && (e.on == nil || slices.Contains(e.on, on)) && strings.Contains(printed, e.symptom) {
			return e.because
		}
	}
	return ""
}

func (s suite) fileName() string {
	return s.module + "-" + path.Base(s.path)
}
