package diagnosis

import (
	"fmt"
	"strings"
)

// Members and agents of release 0.6 send findings without a subject or a case. Their texts can no longer change, so this file
// reads both from them. No other code may depend on the text of a finding.

// readPreviousRelease leaves a finding as it is if the text is not one of that release.
func (f *Finding) readPreviousRelease() {
	var name, member string
	reads := func(format string, values ...any) bool {
		_, err := fmt.Sscanf(f.Problem, format, values...)
		return err == nil
	}
	library, _, _ := strings.Cut(f.Problem, ": ")
	switch {
	case f.Kind == PeerRefused && reads("its messages are refused: its certificate is revoked"):
		f.Case = caseRevoked
	case f.Kind == PeerRefused && reads("its messages are refused:"):
		f.Case = caseRefused
	case f.Kind == SharedAddress && reads("both advertise the address"):
		f.Case = caseTwins
	case f.Kind == SharedAddress && reads("has the same address as %s", &member),
		f.Kind == NoAnswer && reads("does not answer %s", &member):
		f.Subject.Members = union(f.Nodes, []string{strings.TrimSuffix(member, ",")})
	case f.Kind == ServiceUnavailable:
		f.Subject = Subject{Type: OfService, Members: f.Nodes}
	case f.Kind == LockStranded && reads("keeps the lock %q for a holder on %s", &name, &member):
		f.Subject = Named(OfLock, name, member)
	case strings.HasPrefix(f.Kind, "job_") && reads("the job %q", &name):
		f.Subject = Named(OfJob, name)
	case f.Kind == NoOwner && reads("placement %q", &name):
		f.Subject = Named(OfMap, name)
	case strings.HasPrefix(f.Kind, "shard_") && strings.HasPrefix(library, "sharded"):
		_, name, _ = strings.Cut(library, "/")
		f.Subject = Named(OfMap, name)
	}
}
