// Package examples contains programs to read and to run.
//
// Start with the directory tutorial. It is a separate module, as your service would be: one program, its schema, and a
// configuration file each for UDP and QUIC.
//
// Four programs run the same cluster of five nodes, each over a different transport:
//
//	go run ./examples/udp
//	go run ./examples/quic
//	go run ./examples/tcp
//	go run ./examples/memory
//
// The program hello runs one node and prints the members. Start it in several terminals:
//
//	go run ./examples/hello -id n1 -listen 127.0.0.1:7946
//	go run ./examples/hello -id n2 127.0.0.1:7946
//
// The module in the directory state configures its transport in code, and tests its member state in a simulation.
//
// The program calls shows calls between members, with a service of a schema: it disconnects a
// user everywhere, counts who is online, asks the owner of a key, and reloads a
// configuration.
//
//	go run ./examples/calls -transport quic
//
// The program invalidation keeps the caches of all members fresh with a topic.
//
// The programs cache and scheduler are services that are distributed over several processes: a
// cache for any values, and jobs that each run on one member.
//
// The program silences keeps alertmanager's silences in cluster state: any member
// changes them, and they outlive all members.
//
// The directory python has a service that is not written in Go. It runs beside an agent.
//
// The package limiter is a service with tests. They run it through partitions, crashes
// and pauses in virtual time.
//
// The test in testdata/leader finds a bug, so it fails:
//
//	go test ./examples/testdata/leader
package examples
