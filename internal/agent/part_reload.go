package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/agent/daemon"
	"github.com/hearsay-gossip/hearsay/internal/config"
	"github.com/hearsay-gossip/hearsay/internal/node/diagnosis"
	"github.com/hearsay-gossip/hearsay/internal/node/nodeapi"
)

// reloadingPart follows a reload of the configuration.
type reloadingPart interface {
	// reloads reports whether the part applies a new value of a setting, such as "agent.checks".
	reloads(key string) bool
	// reload checks a new configuration, and changes nothing. The agent calls apply if all parts have accepted it.
	reload(c *daemon.Config) (apply func(), err error)
}

// reloader applies the configuration again while the agent runs.
type reloader struct {
	agent   *agent
	running *daemon.Running
	// started is the configuration with which the agent has started.
	started *daemon.Config
	hangUps <-chan os.Signal

	mu sync.Mutex
	// first has the settings of the start, and last those of the last reload that has succeeded.
	first, last []config.Value
	// files has the contents of the node's files at the start, or at the last reload that has loaded them.
	files       []config.Value
	needRestart []string
}

func (l *reloader) Prepare(c *daemon.Config) error {
	l.started = c
	return nil
}

func (l *reloader) Start(_ context.Context, r *daemon.Running) error {
	l.running = r
	l.first = withSchemaContent(l.started.Settings.Values())
	l.last, l.files = l.first, nodeFileContents(l.first)
	r.Admin.Agent = servedAgent{l.agent.service.publisher, l.agent.service.monitor, l}
	go l.follow()
	return nil
}

// follow reloads after each SIGHUP, until the node has ended.
func (l *reloader) follow() {
	for {
		select {
		case <-l.hangUps:
			_, _ = l.reload() // it logs the result
		case <-l.running.Node.Done():
			return
		}
	}
}

const findingRestartNeeded = "restart_needed"

// reload applies the configuration, and reports the result in the log and in findings.
func (l *reloader) reload() (admin.Reloaded, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var report hearsay.Report
	log := l.running.Node.Logger()
	result, notSaved, err := l.apply()
	if err != nil {
		log.Error("configuration not reloaded, nothing has changed", "error", err, "finding", diagnosis.ReloadFailed)
		first, _, _ := strings.Cut(err.Error(), "\n")
		report.Findings = append(report.Findings, hearsay.Finding{
			Kind:    diagnosis.ReloadFailed,
			Problem: fmt.Sprintf("the agent rejected its new configuration and is still using the previous one: %.200s", first),
			Remedy:  "correct it, and run \"hearsay reload\"",
		})
		err = fmt.Errorf("nothing has changed: %w", err)
	} else {
		files, notLoaded := l.reloadFiles()
		result.Changed = append(result.Changed, files...)
		log.Info("configuration reloaded", "changed", result.Changed)
		l.needRestart = result.NeedRestart
		if len(l.needRestart) > 0 {
			log.Warn("some settings have no effect until the agent restarts", "settings", l.needRestart,
				"finding", findingRestartNeeded)
		}
		if notSaved != nil {
			log.Warn("changes file not written", "error", notSaved)
		}
		err = errors.Join(notSaved, notLoaded)
	}
	if len(l.needRestart) > 0 {
		report.Findings = append(report.Findings, hearsay.Finding{
			Kind: findingRestartNeeded, Problem: "the agent runs with the earlier values of " + strings.Join(l.needRestart, ", "),
			Remedy: "restart it, or undo the edit and reload it",
		})
	}
	l.running.Node.Report("reload", report)
	return result, err
}

// apply applies all of the configuration that can change, or nothing if it returns err.
func (l *reloader) apply() (result admin.Reloaded, notSaved, err error) {
	c, err := l.read()
	if err != nil {
		return result, nil, err
	}
	names := l.agent.Names
	names.Values = c.Settings.Values()
	defer func() { err = names.Reword(err) }()
	var parts []reloadingPart
	var steps []func()
	for _, part := range l.agent.parts {
		if part, ok := part.(reloadingPart); ok {
			step, problem := part.reload(c)
			parts, steps, err = append(parts, part), append(steps, step), errors.Join(err, problem)
		}
	}
	if err != nil {
		return result, nil, err
	}
	isReloaded := func(key string) bool {
		return slices.ContainsFunc(parts, func(part reloadingPart) bool { return part.reloads(key) })
	}
	values := withSchemaContent(c.Settings.Values())
	result.Changed = slices.DeleteFunc(differentSettings(l.last, values), func(key string) bool { return !isReloaded(key) })
	result.NeedRestart = slices.DeleteFunc(differentSettings(l.first, values), isReloaded)
	if err := l.checkRestart(result.NeedRestart); err != nil {
		return result, nil, err
	}
	for _, warning := range c.Settings.Warnings {
		result.Warnings = append(result.Warnings, warning.Error())
	}
	if notSaved, err = l.agent.service.publish(c); err != nil {
		return result, nil, err
	}
	l.running.UnlessStopped(steps)

	l.running.NoteReload(c, result.Changed)
	l.last = values
	return result, notSaved, nil
}

// reloadFiles makes the node read the files that its settings name, and returns the settings whose files have changed. The node
// logs and reports a file that it cannot load.
func (l *reloader) reloadFiles() (changed []string, err error) {
	files := nodeFileContents(l.first)
	for _, problem := range nodeapi.Of(l.running.Node).ReloadFiles() {
		err = errors.Join(err, fmt.Errorf("%s: %s", problem.Text, problem.Remedy))
	}
	err = errors.Join(err, l.started.CheckSeedsFile()) // the node reads it in the background, because it looks up names
	if err != nil {
		return nil, fmt.Errorf("the settings are reloaded, but the agent reports: %w", err)
	}
	changed = differentSettings(l.files, files)
	l.files = files
	return changed, nil
}

// checkRestart runs -check if settings have changed that only a restart applies. That may come long after the edit.
func (l *reloader) checkRestart(changed []string) error {
	isOtherNode := slices.Contains(changed, "node_id") || slices.Contains(changed, "cluster") // it would find its files in use
	if len(changed) == 0 || isOtherNode {
		return nil
	}
	options := l.agent.Options
	options.Log = io.Discard
	return newAgent(options).CheckRestart(l.started.Ports())
}

// read reads the configuration. A pipe that has been read, and a file that an editor has only begun to write, are
// empty. That would be valid, and remove all services and checks.
func (l *reloader) read() (*daemon.Config, error) {
	const problem = "%s is empty, or not a regular file: give the agent a file with settings or a comment"
	if info, err := os.Stat(l.agent.File); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return nil, fmt.Errorf(problem, l.agent.File)
	}
	c, err := l.agent.ReadConfig(l.running.Log)
	if err != nil {
		return nil, err
	}
	if empty := c.Settings.EmptyFiles(); len(empty) > 0 {
		return nil, fmt.Errorf(problem, empty[0])
	}
	c.Node.Observer = l.running.Node.Observer() // the parts check their settings against the node that runs
	return c, nil
}

// differentSettings returns the keys of the settings whose values have changed.
func differentSettings(before, after []config.Value) []string {
	keys := []string{}
	for _, v := range after {
		if i := slices.IndexFunc(before, func(old config.Value) bool { return old.Key == v.Key }); i >= 0 && before[i].Text != v.Text {
			key := v.Key
			if config.IsCommon(v.Source) { // such as listen, which the user has written
				key = v.Source
			}
			if !slices.Contains(keys, key) {
				keys = append(keys, key)
			}
		}
	}
	return keys
}
