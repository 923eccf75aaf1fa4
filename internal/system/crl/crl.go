// Package crl reads and compares certificate revocation lists (RFC 5280).
package crl

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"math/big"
	"slices"

	"github.com/hearsay-gossip/hearsay/internal/basics/textfile"
)

// MaxFileBytes is the largest size of a file with lists. It is enough for about 100,000 certificates.
const MaxFileBytes = 8 << 20

const pemType = "X509 CRL"

// List is a revocation list. It never changes.
type List struct {
	// RevocationList lacks the entries with the reason removeFromCRL, which revoke nothing.
	*x509.RevocationList
	// serials has the revoked serial numbers. held has those among them that are only suspended, and released those of the
	// entries with removeFromCRL.
	serials, held, released map[string]bool
}

// The reasons of entries that are no lasting revocation (RFC 5280 §5.3.1).
const (
	reasonCertificateHold = 6
	reasonRemoveFromCRL   = 8
)

// Parse returns the lists in a file in PEM or DER. If a part is damaged, it returns the other lists with the error.
// It checks no signature.
func Parse(content []byte) ([]*List, error) {
	text, notText := textfile.Decode(content)
	if !bytes.Contains(text, []byte("-----BEGIN ")) {
		return parseDER(content)
	}
	lists, err := parsePEM(text)
	return lists, cmp.Or(notText, err)
}

var (
	errNoList  = errors.New("contains no complete revocation list")
	errDamaged = errors.New("contains a damaged or incomplete revocation list")
)

func parsePEM(text []byte) (lists []*List, _ error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		list, err := parseOne(block.Bytes)
		if err == nil && block.Type == pemType {
			lists = append(lists, list)
		}
	}
	// pem.Decode skips a damaged block without an error.
	begun, ended := bytes.Count(text, []byte("-BEGIN "+pemType)), bytes.Count(text, []byte("-END "+pemType))
	switch {
	case len(lists) < max(begun, ended):
		return lists, errDamaged
	case len(lists) == 0:
		return nil, errNoList
	}
	return lists, nil
}

func parseDER(content []byte) (lists []*List, _ error) {
	for {
		list, err := parseOne(content)
		switch {
		case err != nil && len(lists) == 0:
			return nil, errNoList
		case err != nil:
			return lists, errDamaged
		}
		lists = append(lists, list)
		content = content[len(list.Raw):]
		if len(bytes.TrimSpace(content)) == 0 {
			return lists, nil
		}
	}
}

// parseOne parses the list at the start of der.
func parseOne(der []byte) (*List, error) {
	parsed, err := x509.ParseRevocationList(der)
	if err != nil {
		parsed, err = parseVersion1(der)
	}
	if err != nil {
		return nil, err
	}
	list := &List{parsed, make(map[string]bool), make(map[string]bool), make(map[string]bool)}
	entries := parsed.RevokedCertificateEntries
	parsed.RevokedCertificateEntries = nil
	for _, entry := range entries {
		serial := entry.SerialNumber.Text(16)
		if entry.ReasonCode == reasonRemoveFromCRL {
			list.released[serial] = true
			continue
		}
		if entry.ReasonCode == reasonCertificateHold {
			list.held[serial] = true
		}
		list.serials[serial] = true
		parsed.RevokedCertificateEntries = append(parsed.RevokedCertificateEntries, entry)
	}
	return list, nil
}

// parseVersion1 parses a list without a version field, as "openssl ca" writes it without the setting crlnumber.
// Package x509 demands that field, so it gets a copy that has one. The signature covers the original bytes.
func parseVersion1(der []byte) (*x509.RevocationList, error) {
	var parts struct{ Signed, Algorithm, Signature asn1.RawValue }
	rest, err := asn1.Unmarshal(der, &parts)
	if err != nil {
		return nil, err
	}
	signed := parts.Signed.FullBytes
	version2 := []byte{asn1.TagInteger, 1, 1}
	parts.Signed.FullBytes = nil
	parts.Signed.Bytes = slices.Concat(version2, parts.Signed.Bytes)
	upgraded, err := asn1.Marshal(parts)
	if err != nil {
		return nil, err
	}
	list, err := x509.ParseRevocationList(upgraded)
	if err != nil {
		return nil, err
	}
	list.Raw = der[:len(der)-len(rest)]
	list.RawTBSRevocationList = signed
	return list, nil
}

// PEM encodes the DER of a list.
func PEM(der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: pemType, Bytes: der}) }

// Equal reports whether two lists have the same bytes.
func (l *List) Equal(other *List) bool { return bytes.Equal(l.Raw, other.Raw) }

// Names reports whether the list gives the name of an authority as its issuer. Several authorities may have that name.
func (l *List) Names(authority *x509.Certificate) bool {
	return l.Issuer.String() == authority.Subject.String()
}

// IsFrom reports whether an authority has signed the list. It does not demand the key usage cRLSign: openssl signs without
// it, and to ignore such a list would admit the hosts on it.
func (l *List) IsFrom(authority *x509.Certificate) bool {
	return l.Names(authority) && authority.CheckSignature(l.SignatureAlgorithm, l.RawTBSRevocationList, l.Signature) == nil
}

// AlgorithmRemedy is the remedy for a list without HasSupportedAlgorithm.
const AlgorithmRemedy = `sign it again with SHA-256, SHA-384 or SHA-512: give "openssl ca -gencrl" the option -md sha256, ` +
	`and for RSA-PSS also -sigopt rsa_pss_saltlen:digest`

// HasSupportedAlgorithm reports whether package x509 can verify the signature. Otherwise IsFrom is false for every authority.
func (l *List) HasSupportedAlgorithm() bool {
	return !slices.Contains([]x509.SignatureAlgorithm{
		x509.UnknownSignatureAlgorithm, x509.MD5WithRSA, x509.DSAWithSHA1, x509.DSAWithSHA256,
	}, l.SignatureAlgorithm)
}

// Releases reports whether l is a later delta list that ends the suspension of a serial number in another list of its issuer.
func (l *List) Releases(serial *big.Int, other *List) bool {
	if !l.released[serial.Text(16)] || !other.held[serial.Text(16)] {
		return false
	}
	isLater := l.Number != nil && other.Number != nil && l.Number.Cmp(other.Number) > 0
	return isLater && l.scope() == scope{isDelta: true, distributionPoint: other.scope().distributionPoint}
}

// Revokes reports whether the list revokes a certificate of an issuer.
func (l *List) Revokes(certificate, issuer *x509.Certificate) bool {
	return l.serials[certificate.SerialNumber.Text(16)] && l.IsFrom(issuer)
}

// Replaces reports whether l makes another list of its issuer obsolete.
func (l *List) Replaces(other *List) bool {
	byDate := l.ThisUpdate.Compare(other.ThisUpdate)
	if byDate >= 0 && l.includes(other) { // dates have whole seconds, and a CA may have lost count
		return true
	}
	if l.scope() != other.scope() {
		return false
	}
	if l.Number != nil && other.Number != nil {
		return l.Number.Cmp(other.Number) > 0 && (byDate >= 0 || l.includes(other))
	}
	return byDate > 0
}

func (l *List) includes(other *List) bool {
	for serial := range other.serials {
		if !l.serials[serial] {
			return false
		}
	}
	return true
}

// scope tells apart the lists that each have only some revocations of their issuer.
type scope struct {
	isDelta           bool
	distributionPoint string
}

func (l *List) scope() (s scope) {
	const deltaIndicator, issuingDistributionPoint = "2.5.29.27", "2.5.29.28"
	for _, extension := range l.Extensions {
		switch extension.Id.String() {
		case deltaIndicator:
			s.isDelta = true
		case issuingDistributionPoint:
			s.distributionPoint = string(extension.Value)
		}
	}
	return s
}

// IssuerName returns the name of the issuer for people.
func (l *List) IssuerName() string { return cmp.Or(l.Issuer.CommonName, l.Issuer.String()) }
