// Package compare measures hearsay and its alternatives in one run on one machine. It
// is a module of its own, so that programs that use hearsay do not depend on the
// alternatives.
//
//	make compare                # codecs, beside protobuf-go and vtprotobuf
//	make compare NAME=cluster   # clusters on real sockets
//	make compare NAME=detector  # failure detection under faults, in virtual time
//	make compare NAME=large     # one node among 10,000 synthetic members
//	make compare NAME=calls     # calls, beside gRPC
//	make compare NAME=topics    # topics, beside NATS
//	make compare NAME=election  # leader election, beside etcd
//	make compare NAME=map       # a map on disk and in memory, beside etcd and Redis
//	make compare NAME=service   # an HTTP service on package app, beside the same on etcd and Redis
//
// "make measure NAME=map-size" measures the restart, growth, export, import and expiry of a large map on disk.
// Package internal/tools/benchreport has the statistics and tables that the comparisons share.
package compare
