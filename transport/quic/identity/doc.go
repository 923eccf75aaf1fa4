// Package identity defines how a certificate identifies a node. The URI SAN
//
//	hearsay://<cluster label>/<node ID>
//
// contains the node's identity. The DNS SAN
//
//	<cluster label>.hearsay
//
// is the server name for which its peers verify the certificate. TLS therefore rejects
// a certificate of another cluster, even from the same CA.
//
// The cluster label is the cluster's name if that is a DNS label without the prefix
// "x-": 1 to 63 characters of a-z, 0-9 and "-", without "-" at either end. For any
// other name, the label is "x-" and 32 characters. They are the first 20 bytes of
// the name's SHA-256 hash in lower-case base32hex. Label returns it. A node ID may
// contain any bytes, which are percent-encoded in the URI.
package identity
