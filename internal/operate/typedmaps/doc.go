// Package typedmaps lets an operator read and write sharded maps as JSON. It asks the members which maps they run and with
// which schemas, and sends each request through one of them (package mapcalls).
//
// Package admin serves a [Service], and the command line reaches that with a [Client]. An export and an import move encoded
// values, and convert them in the command: one schema then holds for a whole file, although the members may change theirs.
//
//	api.go       the requests and responses, and the client
//	service.go   reading and deleting one key
//	page.go      listing keys
//	changes.go   the change feed
//	backup.go    writing a backup
//	restore.go   reading one
//	put.go       writing keys
//	survey.go    which members run a map, and which of them gets a request
//	entry.go     a key with its value in JSON
//	codec.go     the conversion of values
//	file.go      the file of an export
package typedmaps
