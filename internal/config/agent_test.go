package config

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

// parseAgent is Parse for the agent.
func parseAgent(name string, source []byte, environ, flags []string) (*Settings, error) {
	return parse(RealAgent, oneFile(name, source), environ, flags)
}

func TestProgramsRefuseSectionAgent(t *testing.T) {
	for _, test := range []struct{ file, flag string }{
		{file: "agent:\n  handlers: [a=b]"}, {file: "Agent:"}, {file: "agent.checks: []"}, {flag: "agent.checks=[]"},
	} {
		_, err := Parse("x.yaml", []byte("node_id: a\n"+test.file), nil, strings.Fields(test.flag))
		if err == nil || !strings.Contains(err.Error(), `only for "hearsay agent"`) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// Kubernetes sets such variables for a service with the name hearsay-agent. All but those two get a warning.
func TestVariablesOfAgentStopNobodyElse(t *testing.T) {
	foreign := []string{"HEARSAY_AGENT_PORT=tcp://10.0.0.1:7946", "HEARSAY_AGENT_SERVICE_HOST=10.0.0.1", "HEARSAY_AGENT_HOST=a"}
	own := slices.Clone(foreign)
	for _, row := range RealAgent() {
		own = append(own, row.variable()+"={")
		foreign = append(foreign, row.variable()+"X=1", strings.Replace(row.variable(), "AGENT_", "", 1)+"=1")
	}
	if s, err := Parse("", nil, own, []string{"node_id=a"}); err != nil || len(s.Warnings) != len(own)-2 {
		t.Error(s, err)
	}
	if _, err := parseAgent("", nil, foreign, []string{"node_id=a"}); err != nil {
		t.Error(err)
	}
}

func TestRecords(t *testing.T) {
	type job struct {
		name, program string
		every         time.Duration
	}
	var jobs []job
	row := Records("agent.jobs", &jobs, RecordForm[job]{
		Fields: func(j *job) []Setting {
			return []Setting{
				Text("name", 1, 8, &j.name, "The name.").Required(), Text("program", 0, 64, &j.program, "The program."),
				Duration("every", time.Second, time.Hour, time.Minute, &j.every, "The interval."),
			}
		},
		Short: func(text string) (map[string]string, error) {
			name, program, _ := strings.Cut(text, "=")
			return map[string]string{"name": name, "program": program}, nil
		},
		Check: func(j *job, earlier []job) error {
			if len(earlier) > 0 && earlier[0].name == j.name {
				return errors.New("repeats a name")
			}
			return nil
		},
	}, "The jobs.")
	const two = `[{name: "a", every: 2s}, {name: "b", program: "x, y", every: 1m}]`
	for _, test := range []struct{ file, flag, want string }{
		{file: "  jobs:\n  - name: a\n    Every: 2 s\n  - b=x, y", want: two},
		{flag: `[{name: a, every: 2s}, "b=x, y"]`, want: two},
		{flag: `["{name: a, every: 2s}", "b=x, y"]`, want: two},
		{file: "  jobs: [c=d]", flag: "b=x, y", want: `[{name: "b", program: "x, y", every: 1m}]`},
		{file: "  jobs: [c=d]", flag: "[]", want: "[]"},
		{file: "  jobs:\n  - name: a\n    evry: 2s", want: `x.yaml:4: agent.jobs: entry 1: "evry" is not one of the fields name, program, every, did you mean "every"?`},
		{file: "  jobs:\n  - a=b\n  - name: b\n    every: 2", want: "x.yaml:5: agent.jobs: entry 2: every: 2 has no unit"},
		{file: "  jobs:\n  - every: 2s", want: "x.yaml:3: agent.jobs: entry 1: name is missing"},
		{file: "  jobs:\n  - {name: a, name: b}", want: "name is set twice"},
		{file: "  jobs: [a=b, a=c]", want: "entry 2: repeats a name"},
		{file: "  jobs: [[a]]", want: "entry 1: is a list: write its fields"},
		{file: "  jobs:", want: "has no value"},
		{flag: "[{name: a", want: "flag: agent.jobs: \"[{name: …\" is not YAML"},
	} {
		r := &reader{table: []Setting{row}, settings: &Settings{agent: []Setting{row}}, places: make(map[string]place)}
		r.readFile("x.yaml", []byte("agent:\n"+test.file))
		if test.flag != "" {
			r.readFlags([]string{"agent.jobs=" + test.flag})
		}
		got := row.get(r.settings)
		if err := r.err(); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
