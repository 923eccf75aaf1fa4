// Package devca is a certificate authority for development and tests:
//
//	ca, err := devca.New("prod", devca.Options{})
//	err = ca.Write("certs", false)            // certs/ca.pem, certs/ca.key
//	node, err := ca.Issue("node-1", devca.Options{})
//	err = node.Write("certs", false)          // certs/node-1.pem, certs/node-1.key
//
// The command "hearsay cert" does the same.
//
// Do not use it in production, because the private keys are plain files with mode 0600.
// Use your own CA there, and issue certificates with the names that package
// identity describes, for both client and server authentication. Keys are ECDSA P-256.
package devca
