// Package backupfile has the format of a backup: some maps and the cluster state, as they were at one instant.
//
// Each line is one JSON object:
//
//	{"format":"hearsay-backup","version":1,"id":…,"time":…,"maps":[{"map":…,"type":…,"schema":…}],"has_state":true,"omits":…}
//	{"map":"links","key":"docs","encoded":"CgEv","expires":"2030-01-31T12:00:00Z"}
//	{"map":"links","key":"docs","encoded":"CgEx","amends":true}
//	{"map":"links","key":"sale","amends":true,"removed":true}
//	{"state":"follows"}
//	… the lines of clusterstate.Store.WriteBackup
//	{"crc32c":123456789}
//
// The maps keep changing while they are read, and the writer may have no disk space for a copy. So a later line can amend a key, and
// only the last line of each key counts. The checksum covers all lines before it, without their line ends. A backup that has
// failed ends with {"failure":…} in its place.
package backupfile
