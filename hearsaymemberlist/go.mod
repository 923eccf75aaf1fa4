module github.com/hearsay-gossip/hearsay/hearsaymemberlist

go 1.26.0

replace github.com/hearsay-gossip/hearsay => ..

require (
	// Not the latest version: that one requires a go-metrics with which Grafana's fork does not compile.
	github.com/hashicorp/memberlist v0.5.4
	github.com/hearsay-gossip/hearsay v0.0.0-20270110135430-0167dc77bed1
)

require (
	github.com/armon/go-metrics v0.4.1
	github.com/hashicorp/go-metrics v0.5.4
	github.com/hashicorp/go-sockaddr v1.0.7
)

require (
	github.com/google/btree v1.1.3 // indirect
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.0.0 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.5 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/hashicorp/golang-lru v0.5.0 // indirect
	github.com/miekg/dns v1.1.73 // indirect
	github.com/sean-/seed v0.0.0-20170313163322-e2103e2c3529 // indirect
	golang.org/x/net v0.64.0 // indirect
	golang.org/x/sys v0.50.0 // indirect
	golang.org/x/text v0.44.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
