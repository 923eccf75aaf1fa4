package certs

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/internal/system/crl"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
)

// maxCopyBytes leaves room for the earlier lists in the copy.
const maxCopyBytes = 16 * crl.MaxFileBytes

const (
	adviceList    = `install the current list of each CA, in PEM or DER; "hearsay cert revoke" or "openssl ca -gencrl" writes one`
	adviceLacked  = "install the current list of each CA; if a CA has lost its list, revoke all certificates of that list again"
	adviceSigner  = "install the current list of each CA, and no other; if this one is from an intermediate CA, add that CA's certificate to the CA file"
	adviceReissue = "only if this host belongs in the cluster, give it a new key and certificate"
)

// crlFile follows Config.CRLFile. A list stays in force until a newer one of its CA replaces it, whatever happens to the
// file. A copy of the lists in force carries that over a restart.
//
// Only current and problems are safe for concurrent use.
type crlFile struct {
	// copyPath is empty if the node keeps no files.
	path, copyPath string
	current        atomic.Pointer[crlState]
	// saveFailure is nil unless the last write of the copy has failed.
	saveFailure atomic.Pointer[error]
	// saved are the lists in the copy, and logged the problems at the last check.
	saved  []*crl.List
	logged []transport.Problem
}

// crlState is the result of reading the file. It never changes.
type crlState struct {
	inForce revocations
	summary string
	// inFile are the lists that could be read, and stamp is the state of the file before that.
	inFile []*crl.List
	stamp  fs.FileInfo
	// fault is nil if the file is in order. isIncomplete means that the file alone may admit a revoked host.
	fault        *CertificateError
	isIncomplete bool
	// credentials have verified the lists. ownRevocation is nil unless they are revoked themselves.
	credentials   *credentials
	ownRevocation error
}

// openCRLFile reads the file and its copy, and writes nothing. It fails if neither tells who is revoked.
func openCRLFile(c Config, local transport.LocalNode, loaded *credentials) (*crlFile, error) {
	f := &crlFile{path: c.CRLFile}
	var earlier []*crl.List
	if local.FilePrefix != "" {
		f.copyPath = copyPathOf(local, c.Network)
		earlier = f.readCopies(local)
	}
	state := f.read(loaded, earlier)
	if state.isIncomplete && f.saved == nil {
		return nil, state.fault
	}
	f.current.Store(state)
	return f, nil
}

func copyPathOf(local transport.LocalNode, network string) string {
	return local.FilePrefix + network + ".crl"
}

// readCopies returns the saved lists of both transports, because the node may have switched. It sets saved if
// this transport's copy is intact.
func (f *crlFile) readCopies(local transport.LocalNode) (all []*crl.List) {
	for _, network := range []string{"quic", "tcp"} {
		path := copyPathOf(local, network)
		lists, err := readLists(path, maxCopyBytes)
		switch {
		case path != f.copyPath, errors.Is(err, fs.ErrNotExist):
		case err == nil:
			f.saved = lists
		case local.Logger != nil:
			local.Logger.Warn("the saved copy of the revocation list is not readable: check that the list itself is the newest one",
				"copy", path, "file", f.path, "error", err)
		}
		for _, list := range lists {
			if !slices.ContainsFunc(all, list.Equal) {
				all = append(all, list)
			}
		}
	}
	return all
}

// checkCRLFile is the part of CheckFiles for the revocation list.
func (c Config) checkCRLFile(node transport.LocalNode, loaded *credentials, now time.Time) error {
	f, err := openCRLFile(c, node, loaded)
	if err == nil && node.Logger != nil {
		f.warn(node.Logger, now)
	}
	return err
}

func readLists(path string, limit int) ([]*crl.List, error) {
	content, err := smallfile.Read(path, limit)
	if err != nil {
		return nil, errors.Unwrap(err) // without the file name, which CertificateError contains
	}
	return crl.Parse(content)
}

// read combines the file with the lists that were in force.
func (f *crlFile) read(loaded *credentials, earlier []*crl.List) *crlState {
	stamp, _ := os.Stat(f.path) // readLists has the same error
	lists, err := readLists(f.path, crl.MaxFileBytes)
	inFile := revocations{lists, loaded.issuers}
	lacked, lackedUnverified := inFile.lacks(earlier)
	inForce := revocations{slices.Concat(lists, lacked, lackedUnverified), loaded.issuers}
	return &crlState{
		inForce:       inForce,
		summary:       inForce.summary(),
		inFile:        lists,
		stamp:         stamp,
		fault:         f.faultOf(err, inFile.unverified(), lacked),
		isIncomplete:  err != nil || inFile.mayLackList(),
		credentials:   loaded,
		ownRevocation: inForce.check(loaded.chains),
	}
}

// faultOf returns the gravest fault of the file, or nil. err is that of reading it.
func (f *crlFile) faultOf(err error, unverified, lacked []*crl.List) *CertificateError {
	advice := adviceList
	unsupported := slices.IndexFunc(unverified, func(l *crl.List) bool { return !l.HasSupportedAlgorithm() })
	switch {
	case errors.Is(err, fs.ErrPermission):
		advice = secretfile.AccessRemedy(f.path)
	case err != nil:
	case unsupported >= 0:
		err = fmt.Errorf("has a list of %.64q whose signature algorithm is not supported", unverified[unsupported].IssuerName())
		advice = crl.AlgorithmRemedy
	case len(unverified) > 0:
		err = fmt.Errorf("has a list of %.64q that is damaged, or not signed by a CA that this node knows", unverified[0].IssuerName())
		advice = adviceSigner
	case len(lacked) > 0:
		err = fmt.Errorf("lacks the list that %.64q issued at %s, or has an older one", lacked[0].IssuerName(), timeText(lacked[0].ThisUpdate))
		advice = adviceLacked
	default:
		return nil
	}
	return &CertificateError{"CRLFile", f.path, err, advice}
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// reload reads the file again, unless the result would be the same.
func (f *crlFile) reload(loaded *credentials, log *slog.Logger) {
	last := f.current.Load()
	stamp, _ := os.Stat(f.path)
	isUnchanged := last.credentials == loaded && secretfile.IsUnchanged(stamp, last.stamp)
	if isUnchanged && last.fault == nil {
		return
	}
	next := f.read(loaded, last.inForce.lists)
	f.current.Store(next)
	if next.fault == nil {
		log.Info("revocation list reloaded", "file", f.path, "certificates", next.summary)
	}
}

// save writes the copy if it differs from the lists in force.
func (f *crlFile) save() {
	if f.copyPath == "" {
		return
	}
	lists := f.current.Load().inForce.lists
	if slices.EqualFunc(lists, f.saved, (*crl.List).Equal) {
		return
	}
	var content []byte
	for _, list := range lists {
		content = append(content, crl.PEM(list.Raw)...)
	}
	err := safefile.Replace(f.copyPath, content)
	if err != nil {
		f.saved = nil
		f.saveFailure.Store(&err)
		return
	}
	f.saved = lists
	f.saveFailure.Store(nil)
}

func (f *crlFile) problems(now time.Time) (found []transport.Problem) {
	add := func(kind transport.ProblemKind, text, remedy string) {
		found = append(found, transport.Problem{Kind: kind, Text: text, Remedy: remedy})
	}
	state, saveFailure := f.current.Load(), f.saveFailure.Load()
	if state.fault != nil {
		effect := "earlier revocations stay in force"
		if state.isIncomplete && f.copyPath == "" {
			effect += ", but without a data directory it would fail to restart"
		}
		add(transport.ProblemReload, fmt.Sprintf("its revocation list %s: %v; %s", f.path, state.fault.Err, effect), state.fault.Advice)
	}
	if saveFailure != nil {
		add(transport.ProblemReload, fmt.Sprintf("cannot save a copy of its revocation list: %v", *saveFailure),
			"make the directory of the state file writable, or free some space")
	}
	for _, list := range state.inFile {
		if !list.NextUpdate.IsZero() && now.After(list.NextUpdate) {
			add(transport.ProblemExpiry, fmt.Sprintf("its revocation list of %.64q in %s has expired at %s, and stays in force",
				list.IssuerName(), f.path, timeText(list.NextUpdate)), adviceList)
		}
	}
	if state.ownRevocation != nil {
		add(transport.ProblemExpiry, fmt.Sprintf("members refuse it, because its certificate %v", state.ownRevocation), adviceReissue)
	}
	return found
}

// warn logs the problems that are new since its last call.
func (f *crlFile) warn(log *slog.Logger, now time.Time) {
	problems := f.problems(now)
	for _, p := range problems {
		isLogged := slices.ContainsFunc(f.logged, func(old transport.Problem) bool { return old.Text == p.Text })
		if !isLogged {
			log.Warn("revocation list needs attention", "problem", p.Text, "remedy", p.Remedy)
		}
	}
	f.logged = problems
}
