// Package backup parses the inputs of clusterstate.Store.Import: backups and exports in JSON, exports of Consul, and copies of
// a store's file. It refuses input that it could misread. docs/operate/backup.md describes the formats.
//
//	read.go         the entry point, which tells the formats apart
//	file.go         replaying a copy of a store's file
//	json.go         the JSON formats: header, entries and trailer
//	json_object.go  strict decoding of the members of an object
//	json_entry.go   converting an object to an Entry
//	snapshot.go     converting stored entries to the same form, also for exports
package backup
