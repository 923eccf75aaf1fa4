package hearsay

// Codecs are generated first, because the other packages import them, and the
// well-known types of protobuf before all others. The generators do not import
// generated code, so they also run if it is missing or does not compile.
//
// The generator refuses a breaking change of a schema. For a part that was never released, run its line once with the
// -accept that the error suggests.

//go:generate go run ./internal/codegen/internal/wellknown wire
//go:generate go run ./cmd/hearsay-gen -schema schema -out gen

// These examples have a schema. The first two are separate modules, and examples/workers has a line of its own.
//go:generate go run ./cmd/hearsay-gen -schema examples/pastebin/schema -out examples/pastebin/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/shortener/schema -out examples/shortener/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/limiter/schema -out examples/limiter/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/calls/schema -out examples/calls/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/silences/schema -out examples/silences/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/invalidation/schema -out examples/invalidation/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/chat/schema -out examples/chat/gen
//go:generate go run ./cmd/hearsay-gen -schema examples/webhooks/schema -out examples/webhooks/gen

// The message with which members compare their clocks.
//go:generate go run ./cmd/hearsay-gen -schema internal/node/clustertime/schema -out internal/node/clustertime/gen -tests=false

// The messages between the members of a sharded service.
//go:generate go run ./cmd/hearsay-gen -schema placement/sharded/internal/schema -out placement/sharded/internal/gen -tests=false

// The messages and the file of the quorum.
//go:generate go run ./cmd/hearsay-gen -schema docs/snippets/internal/schema -out docs/snippets/internal/gen -tests=false
//go:generate go run ./cmd/hearsay-gen -schema quorum/internal/schema -out quorum/internal/gen -tests=false

// The question whether volumes are needed. Package hearsay imports it.
//go:generate go run ./cmd/hearsay-gen -schema internal/node/discard/schema -out internal/node/discard/gen -tests=false

// The cluster state that each release has recorded.
//go:generate go run ./cmd/hearsay-gen -schema internal/test/compat/internal/schema -out internal/test/compat/internal/gen -tests=false

// The service that runs beside the previous release.
//go:generate go run ./cmd/hearsay-gen -schema internal/test/compat/testdata/service/schema -out internal/test/compat/testdata/service/gen -tests=false

// The protocol of topics.
//go:generate go run ./cmd/hearsay-gen -schema topic/internal/schema -out topic/internal/gen -tests=false

// Two versions of a schema, for the tests of cluster state.
//go:generate go run ./cmd/hearsay-gen -schema clusterstate/internal/testschema/schema/before -out clusterstate/internal/testschema/gen/before -tests=false
//go:generate go run ./cmd/hearsay-gen -schema clusterstate/internal/testschema/schema/after -out clusterstate/internal/testschema/gen/after -tests=false

// The same for member state.
//go:generate go run ./cmd/hearsay-gen -schema internal/node/replicas/testschema/schema/before -out internal/node/replicas/testschema/gen/before -tests=false
//go:generate go run ./cmd/hearsay-gen -schema internal/node/replicas/testschema/schema/after -out internal/node/replicas/testschema/gen/after -tests=false
//go:generate go run ./cmd/hearsay-gen -schema internal/node/replicas/testschema/schema/dense -out internal/node/replicas/testschema/gen/dense -tests=false

// The replicated state of the gateway in the module protoactor.
//go:generate go run ./cmd/hearsay-gen -schema protoactor/gateway/schema -out protoactor/gateway/internal/gen -tests=false

//go:generate go tool -modfile=internal/tools/tools.mod mockgen -source=transport/transport.go -destination=gen/mocks/mocktransport/transport.go -package=mocktransport
//go:generate go tool -modfile=internal/tools/tools.mod mockgen -source=gossiper/interfaces.go -destination=gen/mocks/mockgossiper/interfaces.go -package=mockgossiper
//go:generate go tool -modfile=internal/tools/tools.mod mockgen -source=call.go -destination=gen/mocks/mockhearsay/caller.go -package=mockhearsay
//go:generate go tool -modfile=internal/tools/tools.mod mockgen -source=anynode.go -aux_files=github.com/hearsay-gossip/hearsay=call.go -destination=gen/mocks/mockhearsay/anynode.go -package=mockhearsay

// The variant of the bridge hearsaymemberlist that replaces memberlist in a go.mod.
//go:generate go run ./internal/tools/replacement
