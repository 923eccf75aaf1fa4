package certcmd

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/big"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hearsay-gossip/hearsay/cmd/hearsay/internal/cli"
	"github.com/hearsay-gossip/hearsay/internal/system/crl"
	"github.com/hearsay-gossip/hearsay/internal/system/safefile"
	"github.com/hearsay-gossip/hearsay/internal/system/smallfile"
	"github.com/hearsay-gossip/hearsay/transport/quic/devca"
)

const (
	// crlName is the name of the revocation list in the directory of the CA.
	crlName = "ca.crl"
	// replacedSuffix ends the name of the file with the earlier certificates of a node.
	replacedSuffix = ".replaced"
	// maxCertificateBytes is the largest size of a file with certificates.
	maxCertificateBytes = 8 << 20
)

type revokeFlags struct {
	cluster, dir string
	ids, files   []string
}

func certRevokeCommand() *cobra.Command {
	var f revokeFlags
	c := &cobra.Command{
		Use:   "revoke",
		Short: "Add certificates to the revocation list",
		Long: `Adds certificates to ca.crl, the revocation list (CRL) in the CA's directory. Install that file on
every node as tls.crl_file. Without -id and -cert, the command creates an empty
list, or signs the existing one again. The list is valid for as long as the CA.`,
		Example: "  hearsay cert revoke -cluster prod -dir certs -id n3",
		RunE:    func(c *cobra.Command, _ []string) error { return f.revoke(c) },
	}
	c.Flags().StringVar(&f.cluster, "cluster", "", "cluster `name`, as configured on the nodes (required)")
	c.Flags().StringVar(&f.dir, "dir", ".", "`directory` of the CA")
	c.Flags().StringArrayVar(&f.ids, "id", nil, "revoke the current and replaced certificates of this node `ID` in -dir (repeatable)")
	c.Flags().StringArrayVar(&f.files, "cert", nil, "revoke the node certificates in this PEM `file` (repeatable)")
	return c
}

func (f *revokeFlags) revoke(c *cobra.Command) error {
	if f.cluster == "" {
		return cli.Usagef("-cluster is missing")
	}
	ca, err := devca.Read(f.cluster, f.dir)
	if err != nil {
		return err
	}
	certificates, err := f.certificates(ca.Pair.Certificate)
	if err != nil {
		return err
	}
	path := filepath.Join(f.dir, crlName)
	unlock, isLocked := safefile.TryLock(path + ".lock")
	if !isLocked {
		return fmt.Errorf("another command is changing %s: try again", path)
	}
	defer unlock()
	list, err := nextList(path, ca.Pair.Certificate)
	if err != nil {
		return err
	}
	for _, certificate := range certificates {
		addToList(list, certificate.SerialNumber)
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Pair.Certificate, ca.Pair.Key)
	if err != nil {
		return err
	}
	err = cli.KeepingOwner(c.ErrOrStderr(), func() error { return safefile.Replace(path, crl.PEM(der)) }, path)
	if err != nil {
		return err
	}
	for _, certificate := range certificates {
		fmt.Fprintf(c.OutOrStdout(), "revoked %s, serial number %X\n", cli.Word(certificate.Subject.CommonName), certificate.SerialNumber)
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "wrote %s; revoked certificates: %d\nnext, install it on every node as tls.crl_file\n",
		path, len(list.RevokedCertificateEntries))
	return err
}

func (f *revokeFlags) certificates(ca *x509.Certificate) (all []*x509.Certificate, _ error) {
	for _, id := range f.ids {
		found, err := certificatesOf(id, f.dir, ca)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("%s has no certificate of its CA for node %q: check the ID, or give a copy of the certificate with -cert", f.dir, id)
		}
		all = append(all, found...)
	}
	for _, file := range f.files {
		found, err := readIssued(file, ca)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("%s has no node certificate of the CA in %s: give a PEM file, and its CA with -dir", file, f.dir)
		}
		all = append(all, found...)
	}
	return all, nil
}

func certFileOf(id, dir string) string { return devca.Pair{Name: devca.FileName(id)}.CertFile(dir) }

// certificatesOf returns the replaced certificates of a node, and its current one.
func certificatesOf(id, dir string, ca *x509.Certificate) (all []*x509.Certificate, _ error) {
	current := certFileOf(id, dir)
	for _, file := range []string{current + replacedSuffix, current} {
		found, err := readIssued(file, ca)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// readIssued returns the node certificates of a CA in a PEM file.
func readIssued(file string, ca *x509.Certificate) (all []*x509.Certificate, _ error) {
	content, err := smallfile.ReadText(file, maxCertificateBytes)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err == nil && !certificate.IsCA && certificate.CheckSignatureFrom(ca) == nil {
			all = append(all, certificate)
		}
	}
	return all, nil
}

// keepReplaced saves the certificate of a node before a renewal. It stays valid, so a revocation must include it.
func keepReplaced(id, dir string, ca *x509.Certificate) error {
	certificates, err := certificatesOf(id, dir, ca)
	if err != nil {
		return err
	}
	var content []byte
	for _, certificate := range certificates {
		if time.Now().Before(certificate.NotAfter) {
			content = append(content, devca.Pair{Certificate: certificate}.CertPEM()...)
		}
	}
	if len(content) == 0 {
		return nil
	}
	return safefile.Replace(certFileOf(id, dir)+replacedSuffix, content)
}

// nextList returns the template of the list that follows the one in a file.
func nextList(path string, ca *x509.Certificate) (*x509.RevocationList, error) {
	next := &x509.RevocationList{Number: firstNumber(time.Now()), ThisUpdate: time.Now(), NextUpdate: ca.NotAfter}
	if next.ThisUpdate.After(ca.NotAfter) {
		return nil, fmt.Errorf("the CA has expired at %s, and all its certificates with it: replace the CA", ca.NotAfter.Format(time.RFC3339))
	}
	content, err := smallfile.Read(path, crl.MaxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return next, nil
	}
	if err != nil {
		return nil, err
	}
	lists, err := crl.Parse(content)
	if err == nil && !lists[0].HasSupportedAlgorithm() {
		return nil, fmt.Errorf("the signature algorithm of %s is not supported: %s", path, crl.AlgorithmRemedy)
	}
	if err != nil || len(lists) != 1 || !lists[0].IsFrom(ca) {
		return nil, fmt.Errorf("%s is damaged, or is not the list of this CA alone: restore it from a node, or remove it and revoke all its certificates again", path)
	}
	next.Number.Add(big.NewInt(1), cmp.Or(lists[0].Number, new(big.Int)))
	next.RevokedCertificateEntries = lists[0].RevokedCertificateEntries
	return next, nil
}

// firstNumber returns the number of a list without a predecessor. It falls with time, so a list that is begun after the loss of
// the file never overtakes the lost one: nodes keep that until all its certificates are revoked again.
func firstNumber(now time.Time) *big.Int { return big.NewInt(math.MaxInt64 - now.UnixNano()) }

func addToList(list *x509.RevocationList, serial *big.Int) {
	if !slices.ContainsFunc(list.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(serial) == 0 }) {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: serial, RevocationTime: list.ThisUpdate})
	}
}
