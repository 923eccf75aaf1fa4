package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/hearsay-gossip/hearsay/transport"
)

// expiry is the end of one certificate that the node needs: its own, or that of an authority above it.
type expiry struct {
	// authority is the name of the authority, or empty for the node's own certificate.
	authority string
	file      string
	// renewAt is when the node begins to warn. Automatic renewal happens earlier.
	at, renewAt time.Time
}

// maxAuthorityNotice limits the time for which a node warns of an authority that is valid for many years.
const maxAuthorityNotice = 90 * 24 * time.Hour

// replaceAuthority is the remedy for an authority that expires.
const replaceAuthority = "renew or replace the CA on all nodes, as described in " +
	"https://github.com/hearsay-gossip/hearsay/blob/main/docs/operate/keys.md#replace-the-ca; a new certificate from the same CA does not help"

// expiriesOf returns the ends in a verified chain, the earliest first. It omits the node's own certificate
// if an authority ends no later, because renewing it would not help.
func expiriesOf(chain []*x509.Certificate, c Config) []expiry {
	notice := func(c *x509.Certificate) time.Duration { return c.NotAfter.Sub(c.NotBefore) / 10 }
	leaf := chain[0]
	var all []expiry
	for i := len(chain) - 1; i > 0; i-- {
		authority, file := chain[i], c.CertFile
		if i == len(chain)-1 {
			file = c.CAFile
		}
		all = append(all, expiry{nameOf(authority), file, authority.NotAfter, authority.NotAfter.Add(-min(notice(authority), maxAuthorityNotice))})
	}
	all = append(all, expiry{"", c.CertFile, leaf.NotAfter, leaf.NotAfter.Add(-notice(leaf))})
	slices.SortStableFunc(all, func(a, b expiry) int { return a.at.Compare(b.at) })
	if own := slices.IndexFunc(all, func(e expiry) bool { return e.authority == "" }); own > 0 {
		if all[own].renewAt.Before(all[0].renewAt) {
			all[0].renewAt = all[own].renewAt
		}
		all = slices.Delete(all, own, own+1)
	}
	return all
}

// longestChain returns the chain that is valid for longest. There are several while CAFile has an
// authority and its renewal.
func longestChain(chains [][]*x509.Certificate) []*x509.Certificate {
	ends := func(chain []*x509.Certificate) (all []int64) {
		for _, c := range chain {
			all = append(all, c.NotAfter.Unix())
		}
		slices.Sort(all)
		return all
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return slices.Compare(ends(a), ends(b)) })
}

// invalidIssuer returns the authority above a certificate that is not valid at a time, or nil. A failed
// verification does not always name it.
func invalidIssuer(certificate *x509.Certificate, authorities []*x509.Certificate, now time.Time) *x509.Certificate {
	isValid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) }
	for range authorities { // no chain is longer
		issuers := slices.DeleteFunc(slices.Clone(authorities), func(a *x509.Certificate) bool {
			return !bytes.Equal(a.RawSubject, certificate.RawIssuer) || certificate.CheckSignatureFrom(a) != nil
		})
		if len(issuers) == 0 {
			return nil
		}
		valid := slices.IndexFunc(issuers, isValid)
		if valid < 0 {
			return slices.MaxFunc(issuers, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		}
		certificate = issuers[valid]
	}
	return nil
}

// nameOf returns the name of an authority. X.509 allows 64 characters in a common name.
func nameOf(authority *x509.Certificate) string {
	name := cmp.Or(authority.Subject.CommonName, authority.Subject.String(), "without a name")
	return strings.ToValidUTF8(name[:min(len(name), 64)], "")
}

// expiryStage is how near an expiry is.
type expiryStage uint8

const (
	expiryFar expiryStage = iota
	expirySoon
	expiryPast
)

func (e expiry) stage(now time.Time) expiryStage {
	switch {
	case now.After(e.at):
		return expiryPast
	case now.Before(e.renewAt):
		return expiryFar
	}
	return expirySoon
}

// problem describes an expiry that is near or past.
func (e expiry) problem(now time.Time) transport.Problem {
	subject, verb, remedy := "its certificate", "expires", "renew it in "+e.file+", with its key; the node reloads both"
	if e.authority != "" {
		subject, remedy = fmt.Sprintf("its certificate authority %q in %s", e.authority, e.file), replaceAuthority
	}
	if e.stage(now) == expiryPast {
		verb = "has expired"
	}
	return transport.Problem{Kind: transport.ProblemExpiry, Text: subject + " " + verb + " at " + e.at.UTC().Format(time.RFC3339), Remedy: remedy}
}

// warn logs an expiry if it is near or past.
func (e expiry) warn(log *slog.Logger, now time.Time) {
	stage, verb := e.stage(now), "expires soon"
	if stage == expiryPast {
		verb = "has expired"
	}
	switch {
	case stage == expiryFar:
	case e.authority == "":
		log.Warn("certificate "+verb+", renew it in the same file", "file", e.file, "not_after", e.at)
	default:
		log.Warn("certificate authority "+verb+", renew or replace it on all nodes", "authority", e.authority, "file", e.file, "not_after", e.at)
	}
}
