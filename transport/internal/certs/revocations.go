package certs

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/hearsay-gossip/hearsay/internal/system/crl"
)

// ErrRevoked means that a certificate in a chain is on a revocation list.
var ErrRevoked = errors.New("revoked")

// revocations are revocation lists, with the authorities that this node knows. They never change.
type revocations struct {
	lists []*crl.List
	// authorities are those of CAFile and CertFile. Peers may have other intermediates.
	authorities []*x509.Certificate
}

// check returns ErrRevoked if a certificate in one of the verified chains is revoked.
func (r revocations) check(chains [][]*x509.Certificate) error {
	for _, chain := range chains {
		chain = r.upToRoot(chain)
		for i, issuer := range chain[1:] {
			certificate := chain[i]
			isRevoked := slices.ContainsFunc(r.lists, func(l *crl.List) bool {
				return l.Revokes(certificate, issuer) && !r.isReleased(certificate.SerialNumber, l, issuer)
			})
			if isRevoked {
				// QUIC sends the first alert that an error wraps. Its text is cut to nothing.
				return fmt.Errorf("%q with the serial number %X is %w%.0w", nameOf(certificate), certificate.SerialNumber, ErrRevoked, tls.AlertError(AlertRevoked))
			}
		}
	}
	return nil
}

// isReleased reports whether the issuer of a list has only suspended a certificate there, and has ended that in another.
func (r revocations) isReleased(serial *big.Int, list *crl.List, issuer *x509.Certificate) bool {
	return slices.ContainsFunc(r.lists, func(l *crl.List) bool { return l.Releases(serial, list) && l.IsFrom(issuer) })
}

// upToRoot continues a chain that ends at an intermediate in CAFile, because a root can revoke that too.
func (r revocations) upToRoot(chain []*x509.Certificate) []*x509.Certificate {
	for {
		last := chain[len(chain)-1]
		if bytes.Equal(last.RawIssuer, last.RawSubject) {
			return chain
		}
		i := slices.IndexFunc(r.authorities, func(a *x509.Certificate) bool {
			return bytes.Equal(a.RawSubject, last.RawIssuer) && last.CheckSignatureFrom(a) == nil
		})
		if i < 0 || slices.Contains(chain, r.authorities[i]) {
			return chain
		}
		chain = append(slices.Clip(chain), r.authorities[i])
	}
}

// issuerOf returns the known authority that has signed a list, or nil.
func (r revocations) issuerOf(list *crl.List) *x509.Certificate {
	i := slices.IndexFunc(r.authorities, list.IsFrom)
	if i < 0 {
		return nil
	}
	return r.authorities[i]
}

// from returns the lists that an authority has signed.
func (r revocations) from(authority *x509.Certificate) []*crl.List {
	return slices.DeleteFunc(slices.Clone(r.lists), func(l *crl.List) bool { return !l.IsFrom(authority) })
}

// unverified returns the lists that no known authority has signed. They are damaged, or from another CA. They still apply
// to a peer whose chain has their signer.
func (r revocations) unverified() []*crl.List {
	return slices.DeleteFunc(slices.Clone(r.lists), func(l *crl.List) bool { return r.issuerOf(l) != nil })
}

// mayLackList reports whether an unverified list may be the damaged one of a known authority.
func (r revocations) mayLackList() bool {
	unverified := r.unverified()
	for _, list := range unverified {
		for _, authority := range r.authorities {
			if list.Names(authority) && len(r.from(authority)) == 0 {
				return true
			}
		}
	}
	return len(unverified) == len(r.lists)
}

// maxUnverified is the number of earlier lists that a node keeps although it cannot tell what replaces them.
const maxUnverified = 8

// lacks returns those of the earlier lists that r neither has nor replaces.
func (r revocations) lacks(earlier []*crl.List) (verified, unverified []*crl.List) {
	for _, old := range earlier {
		issuer := r.issuerOf(old)
		replaces := func(l *crl.List) bool { return l.Replaces(old) }
		switch {
		case slices.ContainsFunc(r.lists, old.Equal):
		case issuer == nil:
			unverified = append(unverified, old)
		case !slices.ContainsFunc(r.from(issuer), replaces):
			verified = append(verified, old)
		}
	}
	return verified, unverified[:min(len(unverified), maxUnverified)]
}

// summary is equal on nodes that refuse the same certificates, whatever the dates of their lists are.
func (r revocations) summary() string {
	var serials []string
	for _, list := range r.lists {
		issuer := r.issuerOf(list)
		if issuer == nil {
			continue
		}
		for _, entry := range list.RevokedCertificateEntries {
			if !r.isReleased(entry.SerialNumber, list, issuer) {
				serials = append(serials, entry.SerialNumber.Text(16))
			}
		}
	}
	slices.Sort(serials)
	serials = slices.Compact(serials)
	return fmt.Sprintf("[%d revoked, hash %.4x]", len(serials), sha256.Sum256([]byte(strings.Join(serials, " "))))
}
