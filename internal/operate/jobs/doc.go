// Package jobs runs work once in each period, on one member of a cluster. The value of a lock records the last run.
//
//	job.go       the loop behind App.Job and App.JobAt
//	report.go    its findings, metrics and log
//	record.go    the value of the lock
//	schedule.go  when a job is due
//	turn.go      the same decision for one start of "hearsay lock -every"
package jobs
