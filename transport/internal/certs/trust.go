package certs

import (
	"bytes"
	"crypto/x509"
	"errors"
	"slices"
)

// adviceAuthority is the remedy for a CAFile without an authority.
const adviceAuthority = "give the PEM certificate of the CA that issued the nodes' certificates"

var errTrustsNoPeer = errors.New("contains only this node's own certificate, so no peer is accepted")

// isMistakenForAuthority reports whether a node's certificate stands in the place of the CA that issued it. Verification
// passes then, because package x509 accepts any certificate that is among the roots. Clusters that pin the certificates
// of their nodes rely on that, but they list those of peers too, or have no CA.
func isMistakenForAuthority(leaf *x509.Certificate, roots []*x509.Certificate) bool {
	isSelfIssued := bytes.Equal(leaf.RawIssuer, leaf.RawSubject)
	return !leaf.IsCA && !isSelfIssued && !slices.ContainsFunc(roots, func(root *x509.Certificate) bool { return !root.Equal(leaf) })
}
