module github.com/hearsay-gossip/hearsay/hearsaygrpc

go 1.26.0

replace github.com/hearsay-gossip/hearsay => ..

require (
	github.com/hearsay-gossip/hearsay v0.0.0-20270110135430-0167dc77bed1
	google.golang.org/grpc v1.86.0
)

require (
	golang.org/x/net v0.64.0 // indirect
	golang.org/x/sys v0.50.0 // indirect
	golang.org/x/text v0.44.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260921155816-b14227669459 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
