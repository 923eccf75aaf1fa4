package publishing

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/admin"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
)

// The kinds of findings.
const (
	findingNotSaved = "changes_not_saved"
	findingSetAside = "changes_set_aside"
)

// Publisher publishes the values of one node. After Start, it is safe for concurrent use.
//
// A change that the node refuses has no effect. One that cannot be saved stays published, so that a full disk prevents
// no drain, and its error is an *admin.Error with admin.CodeNotSaved.
type Publisher struct {
	// path is empty without a file.
	path string
	log  *slog.Logger
	node hearsay.AnyNode
	// release ends the claim on the file.
	release func()

	mu      sync.Mutex
	state   content
	foreign foreignFile
	// restored has the health from before the restart that nobody has set again since.
	restored Health
}

// Open reads the file at path, unless that is empty, and adds its changes to cfg. It writes nothing.
func Open(path string, cfg *hearsay.Config, log *slog.Logger) (*Publisher, error) {
	configured := valuesOf(cfg)
	p := &Publisher{path: path, log: log, release: func() {}, state: content{
		Format: fileFormat, Version: fileVersion, Cluster: cfg.Cluster, NodeID: cfg.NodeID, Configured: configured, Published: configured,
	}}
	if path == "" {
		return p, nil
	}
	if rival := safefile.Rival(path+lockSuffix, p.state.owner()); rival != "" {
		return nil, usedBy(path, rival)
	}
	kept, err := read(path, p.state)
	if err != nil {
		return nil, err
	}
	if kept.owner() != p.state.owner() {
		if err := kept.refuseToDrop(path); err != nil {
			return nil, err
		}
		log.Warn("changes file of another node: the agent will rename it, and start without it",
			"file", path, "owner", kept.owner(), "finding", findingSetAside)
		p.foreign.owner = kept.owner()
		return p, nil
	}
	p.state = kept
	v := p.state.Published.edited(p.state.Configured, configured)
	cfg.Services, cfg.Labels, cfg.Roles, cfg.AppVersion = v.Services, v.Labels, v.Roles, v.Version
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("the changes in %s do not fit the configuration: edit one of them, or move the file away: %w", path, err)
	}
	p.adopt(configured, v)
	maps.DeleteFunc(p.state.ServiceHealth, func(name string, _ hearsay.Health) bool { return !has(v.Services, name) })
	if p.state.Health != hearsay.HealthUnreported {
		log.Info("the health from before the restart stays; to clear it, run \"hearsay health unreported\"", "health", p.state.Health, "file", path)
	}
	return p, nil
}

// Services returns the sorted names of the node's services, whatever their health.
func (p *Publisher) Services() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.state.Published.Services))
}

// Start connects the node that has started with the configuration of Open, and writes the file. It fails if another agent has
// begun to use the file since.
func (p *Publisher) Start(node hearsay.AnyNode) error {
	p.node = node
	if p.path == "" {
		return nil
	}
	if err := p.restoreHealth(); err != nil {
		return err
	}
	var rival string
	p.release, rival = safefile.Claim(p.path+lockSuffix, p.state.owner())
	if rival != "" {
		p.release()
		return usedBy(p.path, rival)
	}
	if err := p.save(); err != nil {
		p.log.Warn("changes file not written", "error", err, "finding", findingNotSaved)
	}
	return nil
}

// Close leaves the file to other agents.
func (p *Publisher) Close() { p.release() }

// Reload publishes the values that a new configuration has changed.
func (p *Publisher) Reload(cfg *hearsay.Config) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	configured := valuesOf(cfg)
	next := p.state.Published.edited(p.state.Configured, configured)
	if err := p.publish(next); err != nil {
		return err
	}
	p.adopt(configured, next)
	return p.save()
}

// adopt notes a new configuration, and logs what becomes of the changes at run time.
func (p *Publisher) adopt(configured, published values) {
	before, replaced := p.state.Published.differences(p.state.Configured), p.state.Published.differences(published)
	replaced = slices.DeleteFunc(replaced, func(name string) bool { return !slices.Contains(before, name) })
	if len(replaced) > 0 {
		p.log.Info("the edited configuration replaces changes made at run time", "values", replaced)
	}
	if kept := published.differences(configured); len(kept) > 0 {
		p.log.Info("changes made at run time stay, and differ from the configuration", "values", kept)
	}
	p.state.Configured, p.state.Published = configured, published
}

// SetMetadata changes roles, labels and the version.
func (p *Publisher) SetMetadata(change admin.MetadataChange) error {
	return p.change(func(v *values) {
		v.Labels = changed(v.Labels, change.Labels)
		if change.Roles != nil {
			v.Roles = change.Roles
		}
		if change.Version != nil {
			v.Version = *change.Version
		}
	})
}

// UpdateServices sets services, and removes those with nil.
func (p *Publisher) UpdateServices(changes map[string]*string) error {
	return p.change(func(v *values) { v.Services = changed(v.Services, changes) })
}

func (p *Publisher) change(edit func(*values)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.state.Published
	edit(&next)
	if err := p.publish(next); err != nil {
		return err
	}
	p.state.Published = next
	return p.save()
}

// publish gives the node new values, all or none.
func (p *Publisher) publish(next values) error {
	last := p.state.Published
	if err := p.node.UpdateServices(serviceChanges(last, next)); err != nil {
		return err
	}
	err := p.node.Metadata().Update(func(m *hearsay.Metadata) {
		m.Roles, m.Labels, m.Version = slices.Clone(next.Roles), changed(next.Labels, nil), next.Version
	})
	if err != nil {
		return errors.Join(err, p.node.UpdateServices(serviceChanges(next, last)))
	}
	return p.forgetHealthOfRemoved(next)
}

func serviceChanges(from, to values) map[string]string {
	changes := make(map[string]string)
	for _, name := range differentKeys(from.Services, to.Services) {
		changes[name] = to.Services[name]
	}
	return changes
}

// save writes the file, if there is one. A finding stays until that succeeds.
func (p *Publisher) save() error {
	if p.path == "" {
		return nil
	}
	err := p.writeFile()
	report := hearsay.Report{Findings: append(p.foreign.findings(), p.drainFindings()...)}
	if err != nil {
		problem := fmt.Sprintf("each change is published, but a restart would lose it: %v", err)
		const remedy = "free disk space, or let the agent write to the directory; then run \"hearsay reload\""
		report.Findings = append(report.Findings, hearsay.Finding{Kind: findingNotSaved, Problem: problem, Remedy: remedy})
		err = &admin.Error{Code: admin.CodeNotSaved, Message: problem + ": " + remedy}
	}
	p.node.Report("changes", report)
	return err
}

// writeFile also catches up on what a full disk has prevented at the start.
func (p *Publisher) writeFile() error {
	if dir := hearsay.RuntimeOf(p.node).DataDir(); dir != "" {
		_ = safefile.MakeFolder(dir, 0o700) // if the file is there, write fails too
	}
	if err := p.foreign.setAside(p.path); err != nil {
		return err
	}
	return write(p.path, p.state)
}
