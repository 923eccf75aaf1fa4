package diagnosis

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	hearsayv1 "github.com/hearsay-gossip/hearsay/gen/hearsay/v1"
	"github.com/hearsay-gossip/hearsay/transport"
)

// settingAuthorities is the setting of a report by which members compare their authorities.
const settingAuthorities = "the list of certificate authorities"

// maxAuthorities is the limit in the schema.
const maxAuthorities = 8

func isAuthority(key transport.Key) bool { return key.Use == transport.KeyCertifies }

// reportKeys adds the keys of a node to its report.
func reportKeys(r *hearsayv1.Report, keys []transport.Key) {
	var fingerprints []string
	for _, key := range keys {
		k := hearsayv1.ReportKey{Network: key.Network, Fingerprint: key.Fingerprint, Use: string(key.Use), Authority: text(key.Authority)}
		if !key.ExpiresAt.IsZero() {
			k.ExpiresAt = key.ExpiresAt.Unix()
		}
		if isAuthority(key) {
			r.Authorities, fingerprints = append(r.Authorities, k), append(fingerprints, key.Fingerprint)
		} else {
			r.Keys = append(r.Keys, k)
		}
	}
	slices.Sort(fingerprints)
	list := "[" + strings.Join(fingerprints, ", ") + "]"
	if len(fingerprints) > maxAuthorities {
		list = fmt.Sprintf("[%d with the hash %.4x]", len(fingerprints), sha256.Sum256([]byte(list)))
	}
	if len(fingerprints) > 0 {
		r.Settings[settingAuthorities] = list
	}
	r.Authorities = r.Authorities[:min(len(r.Authorities), maxAuthorities)]
}
