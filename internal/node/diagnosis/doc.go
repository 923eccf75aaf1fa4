// Package diagnosis turns the condition of a node or a cluster into findings: what is wrong, where, and what helps.
// Commands, the live page, the log and the metrics all show these findings. It has no I/O and no clock.
//
// A finding has a subject, which is what it is about, and may have a cause, which is another finding. A problem is the findings
// without a cause that share a kind and a subject, together with their consequences.
//
//	finding.go, subject.go   a finding and its subject
//	node.go                  the findings of one node; link.go, seeds.go, services.go and others have its checks
//	report.go                how they travel to the node that asks
//	cluster.go               the diagnosis from all reports
//	cause.go, problem.go     which finding explains which, and the problems that result
//	previous.go              the subjects of findings from release 0.6
package diagnosis
