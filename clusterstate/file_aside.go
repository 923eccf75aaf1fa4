package clusterstate

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/hearsay-gossip/hearsay"
	"github.com/hearsay-gossip/hearsay/internal/system/logfile"
)

// This file deals with a store's file that cannot be used. The store never deletes such a file. It sets it aside: it
// renames the file, saves its state in a new file, and tells the operator. The decision (setAside) is made under Store.mu,
// and the next save carries it out (renewFile).

// asideKind says why a file is set aside, and becomes part of its new name.
type asideKind string

const (
	// asideDamaged is for a corrupt file.
	asideDamaged asideKind = "damaged"
	// asideForeign is for a file with the state of another cluster.
	asideForeign asideKind = "foreign"
	// asideReplaced is for a file that somebody has put in place of the store's file while the store was running.
	asideReplaced asideKind = "replaced"
)

// asideSeconds is how long the renaming is reported to operators.
const asideSeconds = 600

// aside is a decision to set the file aside.
type aside struct {
	// kind goes into the new name.
	kind asideKind
	// reason follows "because" in the message to the operator.
	reason string
}

// isDamage reports whether err, from reading the file, is damage from which the store can recover by setting the file
// aside. If the user has chosen the path and the file is not a cluster state file at all, the path is probably wrong, and
// Open must fail.
func (s *Store) isDamage(err error) bool {
	hasDefaultName := s.config.File == defaultFile(s.runtime)
	isWrongPath := errors.Is(err, logfile.ErrOtherKind) && !hasDefaultName
	return errors.Is(err, ErrDamaged) && !isWrongPath
}

// setAside decides that the file is set aside before the next save. The caller holds s.mu.
func (s *Store) setAside(kind asideKind, reason string) {
	s.file.aside = &aside{kind, reason}
}

// renewFile carries out a pending decision of setAside, and marks the whole state as unsaved. The caller holds s.file.io,
// but not s.mu.
func (s *Store) renewFile() error {
	file := s.file
	s.mu.Lock()
	decision := file.aside
	s.mu.Unlock()
	if decision == nil {
		return nil
	}
	if file.log != nil {
		_ = file.log.Close() // nothing depends on its content any more
	}
	name := realName(s.config.File)
	suffix := "." + string(decision.kind) + s.node.Now().UTC().Format("-20060102-150405.000")
	var err error
	if file.log, err = file.replaceFile(suffix); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	file.backlog.AddEverything()
	file.aside = nil
	file.savedIdentity = nil
	file.synced = 0
	file.size = file.log.Size()
	s.asideFinding = decision.finding(name + suffix)
	s.asideUntil = s.seconds + asideSeconds
	return nil
}

// realName returns the absolute path of a file without symbolic links, or name if that fails.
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

// finding returns the message to the operator. name is the file's new path.
func (a *aside) finding(name string) hearsay.Finding {
	f := hearsay.Finding{
		Kind: library + "-set-aside",
		Problem: fmt.Sprintf("has renamed its cluster state file to %s, because %s; it goes on with the state of the cluster",
			name, a.reason),
		Remedy: "import that file if the cluster should have its keys; to see what that would change, run on that host: " +
			"hearsay kv import -dry-run '" + strings.ReplaceAll(name, "'", `'\''`) + "'",
	}
	if a.kind == asideDamaged {
		f.Remedy = "check the disk; writes that only this member had are missing"
	}
	return f
}
