module github.com/hearsay-gossip/hearsay/internal/test/serftrial

go 1.26.0

replace github.com/hearsay-gossip/hearsay => ../../..

// These two lines put the bridge below serf. "go mod tidy" has made all other differences from go.mod.
replace (
	github.com/hashicorp/memberlist => ../../../hearsaymemberlist/replacement
	hearsay.invalid/memberlist => github.com/hashicorp/memberlist v0.7.0
)

require (
	github.com/hashicorp/serf v0.11.0
	github.com/hearsay-gossip/hearsay v1.999.0
)

require (
	github.com/armon/go-metrics v0.4.1 // indirect
	github.com/google/btree v1.1.3 // indirect
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.3.1 // indirect
	github.com/hashicorp/go-metrics v0.7.0 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.5 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/hashicorp/go-sockaddr v1.0.7 // indirect
	github.com/hashicorp/golang-lru v1.0.2 // indirect
	github.com/hashicorp/memberlist v0.7.0 // indirect
	github.com/miekg/dns v1.1.73 // indirect
	github.com/sean-/seed v0.0.0-20170313163322-e2103e2c3529 // indirect
	golang.org/x/net v0.64.0 // indirect
	golang.org/x/sys v0.50.0 // indirect
	golang.org/x/text v0.44.0 // indirect
	hearsay.invalid/memberlist v0.5.4 // indirect
)
