# CI runs the same targets. `make` without a target lists them.

GO         ?= go
TRANSPORT  ?= udp
FUZZTIME   ?= 5s
FUZZINPUTS ?= 10000000
PEERS      ?= 1000
AGENTS     ?= 200
GAP        ?= 0s
BENCH      ?= .
BENCHCOUNT ?= 6
SIZES      ?= 16,128
TESTFLAGS  ?=
TOOL        = $(GO) tool -modfile=$(CURDIR)/internal/tools/tools.mod
STATICCHECK = $(TOOL) staticcheck

# The race detector needs cgo and a C compiler.
CC_FOUND := $(shell command -v "$$($(GO) env CC | cut -d' ' -f1)" 2>/dev/null)
RACE     := $(if $(and $(CC_FOUND),$(filter 1,$(shell $(GO) env CGO_ENABLED))),-race)

# These tests simulate in virtual time, or check code, files and the use of memory. The race detector takes
# ten times as long, and finds nothing: other tests run the same code in several goroutines.
SEQUENTIAL := ./docs ./gen/... ./internal/archtest ./internal/calls ./internal/codegen ./internal/compat ./internal/largest \
    ./internal/records ./internal/sim/... ./internal/sortedlist ./membership ./placement/placementtest \
    ./placement/sharded ./sim ./state
# These have tests of both kinds. The simulations are those with this pattern.
MIXED       := ./examples/cache ./examples/scheduler
SIMULATIONS := ^TestSimulated
CONCURRENT  = $(filter-out $(shell $(GO) list $(SEQUENTIAL)),$(shell $(GO) list ./...))

# Users fetch these modules, which require hearsay.
MODULES := otel hearsaygrpc hearsayprom protoactor

# The released version, with which agents and programs must be compatible.
RELEASED ?= a4d55d8
# These packages have names in testdata/released.names.
RELEASED_NAMES := ./admin ./cmd/hearsay ./config ./internal/compat ./status

.DEFAULT_GOAL := help
# One target at a time: each can use all cores, and the output stays readable.
.NOTPARALLEL:
.PHONY: modules help run run-actors test test-sequential test-concurrent net-test doctor-test fleet ci generate fresh fmt vet lint tidy vuln cross otel grpc prom protoactor protoactor-upstream go-get tag fuzz fuzz-long deploy-check schemas holders mechanisms bench quic-peers largest compare compare-cluster compare-calls large-clusters compare-ring compare-providers compat compat-record build release-archives sim-report sim-page page-test config-docs clean

help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "  make %-16s %s\n", $$1, $$2 }'

run: ## run the five-node example; TRANSPORT=udp (default), quic or memory; V=1 shows events
	$(GO) run ./examples/$(TRANSPORT) $(if $(V),-v)

run-actors: ## run virtual actors of protoactor-go in three processes, with HTTP in front
	cd protoactor && $(GO) run ./example

test: test-sequential test-concurrent ## run all tests in random order

test-sequential: ## run tests that need no race detector: simulations, and checks of code and files
	$(GO) test -vet=off -shuffle=on -timeout=15m $(TESTFLAGS) $(SEQUENTIAL)
	$(GO) test -vet=off -shuffle=on -timeout=15m -run='$(SIMULATIONS)' $(TESTFLAGS) $(MIXED)

test-concurrent: ## run all other tests, with the race detector if there is a C compiler
	@$(if $(RACE),:,echo "make test: running without the race detector, which needs a C compiler and CGO_ENABLED=1")
	@echo "$(GO) test $(RACE) $(TESTFLAGS): $(words $(CONCURRENT)) packages"
	@$(GO) test $(RACE) -vet=off -p=3 -shuffle=on -timeout=15m -skip='$(SIMULATIONS)' $(TESTFLAGS) $(CONCURRENT)

net-test: ## test clusters of processes in network namespaces; skipped without Linux and root
	@GO=$(GO) .ci/net-test

doctor-test: ## test hearsay doctor in network namespaces, also with a wrong clock and the released version
	@GO=$(GO) RELEASED=$(RELEASED) .ci/doctor-test

fleet: ## measure AGENTS (200) agents that start GAP (0s) apart in network namespaces; needs Linux and root
	@GO=$(GO) .ci/net-test -run=TestFleet -timeout=20m -fleet=$(AGENTS) -gap=$(GAP)

ci: fresh fmt vet ## run all checks that a change must pass before it is merged
	@.ci/beside "$(MAKE) --no-print-directory test-concurrent net-test" "$(MAKE) --no-print-directory lint tidy cross test-sequential fuzz"

modules: otel grpc prom protoactor protoactor-upstream deploy-check go-get ## check the other modules, the files in deploy/, and go get

go-get: ## fetch each module from a bare clone of the last commit, with and without tags; needs the history of git
	@GO=$(GO) MODULES="$(MODULES)" .ci/go-get

tag: ## commit and tag the release VERSION of all modules
	@GO=$(GO) MODULES="$(MODULES)" .ci/tag "$(VERSION)"

deploy-check: ## test the files in deploy/ with the types of Kubernetes and the parser of Prometheus
	cd internal/deploytest && $(GO) test -count=1 -v .

generate: ## generate gen/ from the schema and the interfaces
	$(GO) generate ./...

fresh: ## fail if generated code is out of date
	@GO=$(GO) .ci/fresh

fmt: ## fail if a file is not formatted with gofmt
	@files=$$(gofmt -l .) && if [ -n "$$files" ]; then echo "make fmt: not formatted, run gofmt -w:"; echo "$$files"; exit 1; fi

vet: ## run go vet
	$(GO) vet ./...

lint: ## run staticcheck, also on generated code, and check the workflows of GitHub
	$(TOOL) actionlint .github/workflows/*.yml
	$(STATICCHECK) ./...
	@GO=$(GO) .ci/generated $(STATICCHECK) ./...

tidy: ## fail if go.mod is not tidy
	$(GO) mod tidy -diff
	$(GO) mod verify

vuln: ## look for known vulnerabilities in the code and its dependencies; needs the internet
	@.ci/vuln $(TOOL) govulncheck

cross: ## type-check the module for other systems, without cgo
	$(GO) run ./internal/crosscheck darwin/arm64 windows/amd64 linux/arm64 freebsd/amd64

otel: ## check and test the module otel/, which exports metrics to OpenTelemetry
	cd otel && $(GO) mod tidy -diff && $(GO) vet ./... && $(STATICCHECK) ./... && $(GO) test -shuffle=on ./...

grpc: ## vet, lint and test hearsaygrpc, which is a separate module
	cd hearsaygrpc && $(GO) mod tidy -diff && $(GO) vet ./... && $(STATICCHECK) ./... && $(GO) test $(RACE) ./...

prom: ## vet, lint and test hearsayprom, which is a separate module
	cd hearsayprom && $(GO) mod tidy -diff && $(GO) vet ./... && $(STATICCHECK) ./... && $(GO) test ./...

# protoactor-go has data races of its own, so these tests run without the race detector.
protoactor: ## vet, lint and test the provider for protoactor-go, which is a separate module
	cd protoactor && $(GO) mod tidy -diff && $(GO) vet ./... && $(STATICCHECK) ./... && $(GO) test -shuffle=on ./...

protoactor-upstream: ## run the tests of protoactor-go that take a provider with that of hearsay; takes 2 minutes
	@GO=$(GO) .ci/protoactor-upstream

fuzz: ## fuzz every target for FUZZTIME (5s), except those in generated files
	@GO=$(GO) FUZZTIME=$(FUZZTIME) .ci/fuzz

fuzz-long: ## fuzz for an hour: also generated decoders, with FUZZINPUTS (10,000,000) corrupted inputs
	@GO=$(GO) FUZZTIME=2m GENFUZZTIME=1m .ci/fuzz
	@GO=$(GO) FUZZTIME=1m GENFUZZTIME=1m .ci/generated $(CURDIR)/.ci/fuzz
	@GO=$(GO) .ci/generated $(GO) test ./conformance -run='^TestCorruptedInputs$$' -inputs=$(FUZZINPUTS) -timeout=0 -v

schemas: ## generate and compile all schemas below the folder SCHEMAS, and test every SAMPLE-th (8) package
	@GO=$(GO) .ci/schemas "$(SCHEMAS)"

holders: ## look for two holders of a shard and for lost writes in long simulations (20 minutes)
	$(GO) test -timeout=0 ./placement/sharded -run=FaultsLose -seeds=500 -disturbed=6m
	$(GO) test -timeout=0 ./placement/placementtest -run=Holder -holder-seeds=100
	$(GO) test -timeout=0 ./placement/placementtest -run='Holder/n(64|300)' -holder-nodes=300

mechanisms: ## switch off each mechanism of the protocol, and name a test that fails (8 minutes)
	$(GO) run ./internal/mechanisms

bench: ## run benchmarks: BENCH=regexp, BENCHCOUNT=6; compare two outputs with benchstat
	$(GO) test -run='^$$' -bench='$(BENCH)' -benchmem -count=$(BENCHCOUNT) ./... | tee bench.out
	$(TOOL) benchstat bench.out

quic-peers: ## measure memory, goroutines and CPU of PEERS (1,000) idle QUIC connections
	$(GO) test ./transport/quic -run='^$$' -bench='^BenchmarkIdleConnection$$' -benchtime=1x -args -peers=$(PEERS)

largest: ## measure the time and the memory for the largest files and messages that a node accepts
	$(GO) test -count=1 -v -run='^TestLargestInputs$$' ./internal/largest

compare: ## compare the codecs with other implementations; fails if they are too slow
	cd internal/compare && $(GO) test ./... && $(GO) test ./codec -run='^TestHearsayReachesMinimumSpeeds$$' -bars -v

compare-cluster: ## compare clusters of SIZES (16,128) nodes with memberlist; takes 9 minutes
	cd internal/compare && $(GO) run ./cluster -n $(SIZES)

compare-calls: ## compare calls with the events and queries of serf, and with memberlist; takes 4 minutes
	cd internal/compare && $(GO) run ./cluster -calls

large-clusters: ## start 256 nodes over QUIC and 1,000 over UDP in one process; takes 2 minutes
	cd internal/compare && $(GO) run ./cluster -n 256 -only 'hearsay, QUIC' -one-by-one=false
	cd internal/compare && $(GO) run ./cluster -n 1000 -only hearsay -one-by-one=false

compare-ring: ## compare the traffic of package placement with the hash ring of Mimir and Loki; takes 5 minutes
	cd internal/compare/ring && $(GO) run .

compare-providers: ## compare the provider for protoactor-go with automanaged and etcd; takes 2 minutes
	cd internal/compare/providers && $(GO) run .

compat: ## upgrade and downgrade clusters between the released version and this one; needs the history of git
	@GO=$(GO) RELEASED=$(RELEASED) .ci/compat

compat-record: ## add the present names to those of the released version, for a release
	COMPAT_RECORD=1 $(GO) test -count=1 -run='^TestReleased' $(RELEASED_NAMES)
	cd hearsaygrpc && COMPAT_RECORD=1 $(GO) test -count=1 -run='^TestReleased' .
	cd otel && COMPAT_RECORD=1 $(GO) test -count=1 -run='^TestReleased' .

build: ## build the commands into bin/
	$(GO) build -trimpath -o bin/ ./cmd/...

release-archives: ## build the archives of a release in dist/, for Linux, macOS and Windows
	@GO=$(GO) .ci/release

sim-report: ## write docs/protocol-results.md; runs simulations without a result in .sim-rows, hours for all
	$(GO) run ./cmd/hearsay sim -rows .sim-rows -report docs/protocol-results.md -parallel 1

sim-page: ## build the simulator for browsers in dist/simulator
	@GO=$(GO) .ci/sim-page

page-test: sim-page ## test the live page in Chromium; SCREENSHOTS=docs/images updates the pictures
	$(GO) test ./internal/livepage/pagetest -count=1 -v -args -browser -simulator=$(CURDIR)/dist/simulator $(if $(SCREENSHOTS),-screenshots=$(CURDIR)/$(SCREENSHOTS))

config-docs: ## write docs/configuration.md from the table in config/
	$(GO) test ./config -run '^TestDocumentationEqualsTable$$' -update

clean: ## remove the files that other targets create
	rm -rf bin dist bench.out .sim-rows
