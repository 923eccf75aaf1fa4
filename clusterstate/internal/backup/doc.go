// Package backup reads all that cluster state can be imported from. It refuses what it could misread.
// docs/operate/backup.md describes the formats.
//
//	read.go     telling the formats apart
//	file.go     a copy of a store's file
//	text.go     the JSON formats: which objects may follow each other
//	objects.go  cutting JSON into objects; fields.go reads one
//	entry.go    what an object means
//	snapshot.go the entries of a ledger
package backup
