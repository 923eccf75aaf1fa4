package clusterstate

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// asideKind is the word in the new name of a file that is set aside.
type asideKind string

const (
	asideDamaged  asideKind = "damaged"
	asideForeign  asideKind = "foreign"
	asideReplaced asideKind = "replaced"
)

// asideSeconds is the time for which a file that was set aside is a finding.
const asideSeconds = 600

// aside is the decision to rename the file, and to begin a new one.
type aside struct {
	kind   asideKind
	reason string
}

// isDamage reports whether the store can go on after an error of its file. A file of another kind under a name that the user has
// chosen is more likely a wrong name.
func (s *Store) isDamage(err error) bool {
	dataDir := hearsay.RuntimeOf(s.node).DataDir()
	hasDefaultName := dataDir != "" && s.config.File == filepath.Join(dataDir, logfile.DefaultName)
	return errors.Is(err, ErrDamaged) && (!errors.Is(err, logfile.ErrOtherKind) || hasDefaultName)
}

// setAside makes the keeper do that before its next write.
func (s *Store) setAside(kind asideKind, reason string) {
	s.file.aside = &aside{kind, reason}
}

// renewFile follows the decision of setAside, if there is one. The caller holds keeper.io.
func (s *Store) renewFile() error {
	k := s.file
	s.mu.Lock()
	decision := k.aside
	s.mu.Unlock()
	if decision == nil {
		return nil
	}
	if k.log != nil {
		_ = k.log.Close() // its content counts no more
	}
	name, suffix := realName(s.config.File), "."+string(decision.kind)+s.node.Now().UTC().Format("-20060102-150405.000")
	var err error
	if k.log, err = k.begin(suffix); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	k.debts.OweAll()
	k.aside, k.savedHome, k.synced, k.size = nil, nil, 0, k.log.Size()
	s.asideFinding, s.asideUntil = decision.finding(name+suffix), s.seconds+asideSeconds
	return nil
}

// realName returns a name of a file that works from any directory.
func realName(name string) string {
	resolved, err := filepath.EvalSymlinks(name)
	if err == nil {
		resolved, err = filepath.Abs(resolved)
	}
	if err != nil {
		return name
	}
	return resolved
}

func (a *aside) finding(name string) hearsay.Finding {
	f := hearsay.Finding{
		Kind:    library + "-set-aside",
		Problem: fmt.Sprintf("has renamed its cluster state file to %s, because %s; it goes on with the state of the cluster", name, a.reason),
		Remedy: "import that file if the cluster should have its keys; to see what that would change, run on that host: " +
			"hearsay kv import -dry-run '" + strings.ReplaceAll(name, "'", `'\''`) + "'",
	}
	if a.kind == asideDamaged {
		f.Remedy = "check the disk; writes that only this member had are missing"
	}
	return f
}
