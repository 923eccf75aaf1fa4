// Package dns answers DNS queries for the available members of a cluster, over UDP and TCP. It is authoritative for one
// domain, and forwards nothing. These names exist below the domain, as long as an available member belongs to them:
//
//	SERVICE.service    A, AAAA, SRV   the members with a service
//	_SERVICE._tcp      SRV            the same, in the form of RFC 2782; also with _udp
//	ROLE.role          A, AAAA        the members with a role
//	ID.node            A, AAAA        one member, also while it is not available
//
// The first two forms also exist below ROLE.role. The target of an SRV record is ID.node. If the service has another
// IP address than its member, the target is SERVICE.service.ID.node. [Label] spells each part, and queries
// may also use the names themselves; see [IsSpellable]. A suspect loses its names early if its process has
// evidently exited.
//
// A zone has the records, and follows the changes of the members. So the time of a query depends on the size of its
// answer, and not on that of the cluster. respond turns a query into its answer, and [Sockets] carry both. The package
// uses only the messages of github.com/miekg/dns, whose server limits neither its goroutines nor its connections.
//
// Only allowed networks get records over UDP. Rate limits would need state, and still allow some amplification.
package dns
