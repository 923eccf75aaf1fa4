package certs

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
	"github.com/hearsay-gossip/hearsay/transport/internal/secretfile"
)

// Store reloads the credentials when their files change. It checks the
// files each ReloadInterval and not only for handshakes, because the removal of an
// authority must close existing connections.
type Store struct {
	config Config
	local  transport.LocalNode
	log    *slog.Logger

	// onReload receives the authorities of reloaded files. The store's lock is held
	// during the call.
	onReload func(*x509.CertPool)
	// onCheck receives the time of each check of the files, also with the lock held.
	onCheck func(now time.Time)

	// crl is nil without a CRLFile.
	crl *crlFile

	current atomic.Pointer[tlsConfigPair]
	// failure points to the result of the last check of the files.
	failure atomic.Pointer[error]

	mu     sync.Mutex        // held while the files are checked
	stamps [3]fs.FileInfo    // of CertFile, KeyFile and CAFile, or nil if unknown
	leaf   *x509.Certificate // the node's certificate
	// warned has the stage of each expiry at its last warning.
	warned []expiryStage
	timer  *time.Timer // nil before start and after stop
}

// tlsConfigPair contains the TLS configurations for incoming and outgoing
// handshakes.
type tlsConfigPair struct {
	server, client *tls.Config
	// credentials are those in both.
	*credentials
}

// Open loads the files for the first time.
func Open(config Config, local transport.LocalNode, log *slog.Logger) (*Store, error) {
	s := &Store{config: config, local: local, log: log}
	// The stamps are read before the contents. A file that changes in between is
	// then loaded again.
	s.stamps, _ = s.readStamps()
	loaded, err := loadCredentials(config, local.Cluster, local.NodeID, time.Now())
	if err != nil {
		return nil, err
	}
	if config.CRLFile != "" {
		s.crl, err = openCRLFile(config, local, loaded)
		if err != nil {
			return nil, err
		}
		s.crl.save()
		s.crl.warn(log, time.Now())
	}
	s.install(loaded)
	s.warnBeforeExpiry(time.Now())
	return s, nil
}

func (s *Store) install(c *credentials) {
	server, client := c.tlsConfigs(s.local, s.config.PostQuantum, s.CheckRevoked)
	s.leaf, s.warned = c.certificate.Leaf, make([]expiryStage, len(c.expiries))
	s.current.Store(&tlsConfigPair{server, client, c})
	if key := s.stamps[1]; key != nil {
		secretfile.WarnIfOpen(s.log, s.config.KeyFile, key.Mode())
	}
}

// Client returns the current configuration for outgoing handshakes.
func (s *Store) Client() *tls.Config { return s.current.Load().client }

// CheckRevoked returns ErrRevoked if a certificate in the verified chains of a peer is revoked.
func (s *Store) CheckRevoked(chains [][]*x509.Certificate) error {
	if s.crl == nil {
		return nil
	}
	return s.crl.current.Load().inForce.check(chains)
}

// Revocations returns the value for transport.Info.Revocations.
func (s *Store) Revocations() string {
	if s.crl == nil {
		return ""
	}
	return s.crl.current.Load().summary
}

// PrivateKey returns the key of the current certificate.
func (s *Store) PrivateKey() crypto.PrivateKey { return s.current.Load().certificate.PrivateKey }

// Keys describes the certificate of this node, those of its peers, and then the authorities.
func (s *Store) Keys(peers []transport.Key) []transport.Key {
	current := s.current.Load()
	return slices.Concat([]transport.Key{current.own}, peers, current.trusted)
}

// Start starts the periodic check of the files. onCheck receives the time of each check, and onReload the
// authorities of files that have changed.
func (s *Store) Start(onReload func(*x509.CertPool), onCheck func(now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.onReload, s.onCheck = onReload, onCheck
	s.timer = time.AfterFunc(s.config.ReloadInterval, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.timer == nil {
			return
		}
		s.reload(time.Now())
		s.timer.Reset(s.config.ReloadInterval)
	})
}

// Stop ends the periodic check and waits for a check in progress.
func (s *Store) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}

// Reload checks the files now.
func (s *Store) Reload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reload(time.Now())
}

// reload loads the files if they have changed. The caller must hold the lock.
func (s *Store) reload(now time.Time) {
	s.reloadCredentials(now)
	if s.crl != nil { // also if the other files are damaged
		s.crl.reload(s.current.Load().credentials, s.log)
		s.crl.save()
		s.crl.warn(s.log, now)
	}
	if s.timer != nil {
		s.onCheck(now)
	}
}

func (s *Store) reloadCredentials(now time.Time) {
	stamps, err := s.readStamps()
	defer s.failure.Store(&err)
	if err == nil && slices.EqualFunc(stamps[:], s.stamps[:], secretfile.IsUnchanged) {
		s.warnBeforeExpiry(now)
		return
	}
	var loaded *credentials
	if err == nil {
		loaded, err = loadCredentials(s.config, s.local.Cluster, s.local.NodeID, now)
	}
	if err != nil {
		// This also happens between the writes of a new certificate and its key.
		// The stamps do not change, so the next check loads the files again.
		s.log.Warn("cannot load the changed certificate files, keeping the old certificates", "error", err)
		s.warnBeforeExpiry(now)
		return
	}
	s.stamps = stamps
	s.install(loaded)
	s.onReload(loaded.authorities)
	var fingerprints []string
	for _, authority := range loaded.trusted {
		fingerprints = append(fingerprints, authority.Fingerprint)
	}
	s.log.Info("certificate files reloaded", "not_after", loaded.own.ExpiresAt, "authorities", fingerprints)
	s.warnBeforeExpiry(now)
}

// Problems returns the faults of the files. It does not wait for a check.
func (s *Store) Problems() (found []transport.Problem) {
	if err := s.failure.Load(); err != nil && *err != nil {
		found = append(found, reloadProblem(*err))
	}
	now := time.Now()
	for _, e := range s.current.Load().expiries {
		if e.stage(now) != expiryFar {
			found = append(found, e.problem(now))
		}
	}
	if s.crl != nil {
		found = append(found, s.crl.problems(now)...)
	}
	return found
}

// reloadProblem describes a failed reload. The files may be the only copy of a new key, so no remedy puts the old ones back.
func reloadProblem(err error) transport.Problem {
	cause, remedy := err.Error(), "put the missing file in its place; the node reloads it"
	if e, ok := errors.AsType[*CertificateError](err); ok {
		cause, remedy = fmt.Sprintf("%s %s: %v", e.Field, e.File, e.Err), e.Advice
	} else if path, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, fs.ErrPermission) {
		remedy = secretfile.AccessRemedy(path.Path)
	}
	return transport.Problem{Kind: transport.ProblemReload, Text: "cannot load its certificate files, and would fail to restart: " + cause, Remedy: remedy}
}

// warnBeforeExpiry logs one warning when a certificate of the chain should have been renewed, and one when it has expired.
func (s *Store) warnBeforeExpiry(now time.Time) {
	for i, e := range s.current.Load().expiries {
		if stage := e.stage(now); stage > s.warned[i] {
			s.warned[i] = stage
			e.warn(s.log, now)
		}
	}
}

func (s *Store) readStamps() (stamps [3]fs.FileInfo, err error) {
	for i, file := range []string{s.config.CertFile, s.config.KeyFile, s.config.CAFile} {
		if stamps[i], err = os.Stat(file); err != nil {
			return stamps, err
		}
	}
	return stamps, nil
}
