# `make` lists the everyday targets, and `make help-all` all. CONTRIBUTING.md says what each check runs.

GO         ?= go
TRANSPORT  ?= udp
SHIFTS     ?= 30
FUZZTIME   ?= 5s
FUZZINPUTS ?= 10000000
CHECKTIME  ?= 5m
RUNS       ?= 10000
PEERS      ?= 1000
AGENTS     ?= 200
GAP        ?= 0s
SEEDS      ?= 3
CORES      ?= 0
QUOTA      ?= 0
SHORT      ?= false
BENCH      ?= .
BENCHCOUNT ?= 6
SIZES      ?= 16,128
LARGEFLAGS ?=
STATEFLAGS ?=
SUITEFLAGS ?=
TRIALFLAGS ?=
SERFFLAGS  ?=
TESTFLAGS  ?=
DETECTORFLAGS ?=
ELECTIONFLAGS ?=
TOOL        = $(GO) tool -modfile="$(CURDIR)/internal/tools/tools.mod"
STATICCHECK = $(TOOL) staticcheck
TEST        = $(GO) test -vet=off -shuffle=on $(TESTFLAGS)
LONG        = GO=$(GO) .ci/long $(TESTFLAGS)
MODULE      = GO=$(GO) .ci/module

# Every test adds this number to its seeds.
export TEST_SEED_SHIFT ?= 0

# The race detector needs cgo and a C compiler.
CC_FOUND := $(shell command -v "$$($(GO) env CC | cut -d' ' -f1)" 2>/dev/null)
RACE     := $(if $(and $(CC_FOUND),$(filter 1,$(shell $(GO) env CGO_ENABLED))),-race)

# These tests simulate in virtual time, or check code, files and the use of memory. The race detector takes
# ten times as long, and finds nothing: other tests run the same code in several goroutines.
SEQUENTIAL := ./cmd/hearsay-gen ./cmd/protoc-gen-hearsay ./docs ./gen/... ./internal/test/archtest ./internal/calls \
    ./internal/codegen ./internal/test/compat ./internal/test/largest ./internal/tools/mechanisms ./internal/records ./internal/sim/... \
    ./internal/sortedlist ./membership ./placement/placementtest ./placement/sharded ./placement/sharded/shardedtest ./sim ./state \
    ./clusterstate/... ./internal/agent/keys ./quorum/...
# These have tests of both kinds. The simulations are those with this pattern.
MIXED       := ./examples/cache ./examples/scheduler ./examples/silences ./internal/test/nodetest ./placement ./topic
SIMULATIONS := ^TestSimulated
# These need root or a browser, and have targets of their own.
SEPARATE    := ./internal/test/nettest/hosts ./internal/livepage/pagetest
CONCURRENT   = $(filter-out $(shell $(GO) list $(SEQUENTIAL) $(SEPARATE)),$(shell $(GO) list ./...))
# The tests with hostile members and outsiders.
HOSTILE     := membership/hostile_test.go membership/standing_test.go transport/quic/identity_test.go ./internal/test/nettest

# Users fetch these modules, which require hearsay.
MODULES := otel hearsaygrpc hearsayprom protoactor hearsaymemberlist

# The released versions, with which agents and programs must be compatible. The oldest is first.
RELEASED ?= a4d55d8 7ee42df d4a7459

.DEFAULT_GOAL := help
# One target at a time: each can use all cores, and the output stays readable.
.NOTPARALLEL:
.PHONY: run test test-race test-long check generate build ci help help-all net-test modules compat doctor-test page-test openapi-client protoactor-upstream deploy-check rollout-test package-test go-get fresh fmt vet lint tidy cross otel grpc prom protoactor memberlist replacement go-get-memberlist memberlist-suites memberlist-trial compare-serf soak test-seeds test-hostile holders shard-checker topic-checker state-checker models mechanisms fuzz fuzz-long vuln compare-check schemas bench compare compare-cluster compare-detector compare-large compare-calls compare-topics compare-events compare-sharded compare-durable disk-size disk-checker compare-ring compare-state compare-providers compare-election quorum-checker quorum-processes quorum-fleet compare-fairness compare-networks large-clusters fleet quic-peers largest sim-report tag compat-record release-archives run-actors sim-page config-docs reference-docs plots clean test-sequential test-concurrent

# LIST prints each group of targets under its heading, with an empty line between two groups.
LIST = awk -F ':.*\#\# ' '/^\#\#\# / { print (groups++ ? "\n" : "") substr($$0, 5) } /^[a-z-]+:.*\#\# / { printf "  make %-20s %s\n", $$1, $$2 }'

### Every day

run: ## run the five-node example; TRANSPORT=udp (default), quic, tcp or memory; V=1 shows events
	$(GO) run ./examples/$(TRANSPORT) $(if $(V),-v)

test: ## run the quick tests of all packages
	$(TEST) ./...

test-race: ## run the quick tests of concurrent code with the race detector
	@$(if $(RACE),:,echo "make test-race: the race detector needs a C compiler, such as gcc, and CGO_ENABLED=1" >&2; exit 1)
	@$(TEST) -race -skip='$(SIMULATIONS)' $(CONCURRENT)
	@$(TEST) -race -run='^TestNoteOfTheExampleOutlivesItsMember$$|^TestConcurrent' ./placement/sharded ./clusterstate

test-long: ## run the long tests: processes, compilers, released versions, large simulations
	@$(LONG) $(SEQUENTIAL)
	@$(LONG) $(RACE) -skip='$(SIMULATIONS)' $(CONCURRENT)
	@TEST_LONG=1 $(TEST) -run='$(SIMULATIONS)' $(MIXED)
	@TEST_LONG=1 $(TEST) -run='^TestSuiteDetectsFaults$$/allocates' ./transport/transporttest

check: fresh fmt vet lint tidy cross ## check the code without running it: generated files, format, vet, linter

generate: ## generate gen/ from the schema and the interfaces, and the variant of hearsaymemberlist
	$(GO) generate ./...

build: ## build the commands into bin/
	$(GO) build -trimpath -o bin/ ./cmd/...

ci: ## run test, test-race, test-long, net-test, check, modules and go-get-memberlist; needs Linux and root
	@.ci/run

help: ## list the everyday targets
	@$(LIST) $(MAKEFILE_LIST) | sed '/^$$/,$$d'

help-all: ## list all targets
	@$(LIST) $(MAKEFILE_LIST)

### Further checks of each change

net-test: ## test clusters of processes in network namespaces; needs Linux and root
	@GO=$(GO) .ci/net-test

modules: otel grpc prom protoactor memberlist ## vet, lint and test the other modules: those that users fetch, those that test hearsaymemberlist, and examples
	@$(MODULE) examples/tutorial
	@$(MODULE) examples/state

compat: ## check names and files of the released versions, upgrade and downgrade clusters under load, and test their examples
	@GO=$(GO) RELEASED="$(RELEASED)" .ci/compat

doctor-test: ## test hearsay doctor in network namespaces, also with a wrong clock and the released version
	@GO=$(GO) RELEASED="$(RELEASED)" .ci/doctor-test

page-test: sim-page ## test the web UI in Chromium; SCREENSHOTS=docs/images updates the pictures
	TEST_LONG=1 TEST_NO_SKIP=1 $(GO) test ./internal/livepage/pagetest -count=1 -v -args -simulator="$(CURDIR)/dist/simulator" $(if $(SCREENSHOTS),-screenshots="$(CURDIR)/$(SCREENSHOTS)")

openapi-client: ## compile a TypeScript client from admin/openapi.yaml against real answers; needs npm
	@GO=$(GO) .ci/openapi-client

protoactor-upstream: ## run the tests of protoactor-go that take a provider with that of hearsay; takes 2 minutes
	@GO=$(GO) .ci/protoactor-upstream

deploy-check: ## test the files in deploy/ with the types of Kubernetes, Prometheus and systemd
	@$(MODULE) internal/test/deploytest

rollout-test: ## restart the agents of deploy/ one by one under load, with a full store and their memory limits; needs Linux and root
	@GO=$(GO) TARGET=$@ .ci/net-test -run='^TestRollout' -timeout=30m -parallel=1 -args -full

package-test: ## build the .deb and the .rpm, and install the former on containers with systemd; needs Linux and root
	@GO=$(GO) .ci/package-test

go-get: ## fetch each module from a bare clone of the last commit, with and without tags; needs the history of git
	@GO=$(GO) MODULES="$(MODULES)" .ci/go-get

go-get-memberlist: ## the part of go-get that fetches hearsaymemberlist, and builds a program with serf on its variant
	@GO=$(GO) .ci/go-get memberlist

### Parts of check and modules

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

cross: ## type-check the module for other systems, without cgo
	$(GO) run ./internal/tools/crosscheck darwin/arm64 windows/amd64 linux/arm64 freebsd/amd64

otel: ## check the module that exports metrics to OpenTelemetry
	@$(MODULE) otel

grpc: ## check the module hearsaygrpc
	@$(MODULE) hearsaygrpc $(RACE)

prom: ## check the module hearsayprom
	@$(MODULE) hearsayprom

# protoactor-go has data races of its own, so these tests run without the race detector.
protoactor: ## check the module with the provider for protoactor-go
	@$(MODULE) protoactor

memberlist: ## check the module hearsaymemberlist, its variant, and the modules that test them
	@$(MODULE) hearsaymemberlist $(RACE)
	@$(MODULE) hearsaymemberlist/replacement
	@for suite in serf alertmanager dskit; do $(MODULE) internal/test/memberlistsuites/$$suite || exit; done
	@$(MODULE) internal/test/serftrial
	cd internal/test/serftrial && $(GO) mod tidy -diff -modfile=bridge.mod

### Every night

soak: ## draw fresh seeds, and run test-long and the next eight targets; takes hours
	TEST_SEED_SHIFT=$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')000 && echo "TEST_SEED_SHIFT=$$TEST_SEED_SHIFT" && \
	    $(MAKE) -k TEST_SEED_SHIFT=$$TEST_SEED_SHIFT test-seeds test-hostile test-long shard-checker topic-checker holders state-checker models mechanisms fuzz

test-seeds: ## run the quick tests under SHIFTS (30) shifts of their seeds
	@GO=$(GO) .ci/seeds $(SHIFTS) ./...

test-hostile: ## run the quick tests with hostile members under 200 shifts
	@GO=$(GO) .ci/seeds 200 $(HOSTILE)

shard-checker: ## play 2,000 simulated lives of durable shards with a quorum, without excuses
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/shardedtest -run=ManyLives -first-life=0 -lives=2000 -v

holders: ## look for two holders of a shard and for lost writes in long simulations
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/shardedtest -run='ManySeeds|Lossy' -seeds=2000 -lossy-seeds=100 -v
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/placementtest -run=Holder -holder-seeds=100
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/placementtest -run='Holder/n(64|300)' -holder-nodes=300
	TEST_LONG=1 $(GO) test -timeout=0 ./internal/agent/keys -key-seeds=100
	TEST_LONG=1 $(GO) test -timeout=0 ./internal/test/nodetest -run=RestartOfTheSeedsInManyRuns -restart-seeds=200

topic-checker: ## look for duplicates, gaps without a notice and needless notices in topics, with 2,000 seeds
	GOGC=400 $(GO) test -timeout=0 ./topic -run=Checker -seeds=2000

state-checker: ## run both checkers of cluster state RUNS (10,000) times; takes 15 minutes
	$(GO) test -timeout=0 ./clusterstate/internal/ledger ./clusterstate -run='^TestLedgersEqualTheModel$$|^TestResetsFollowInheritedParts$$|^TestGuaranteesHoldUnderFaults$$' -runs=$(RUNS)

models: ## check the models of cluster state and of in-sync sets; needs spin and gcc
	@.ci/models

mechanisms: ## switch off each mechanism of protocol, lease, placement, calls and cluster state, and name a test that fails
	TEST_SEED_SHIFT=0 $(GO) run ./internal/tools/mechanisms

fuzz: ## fuzz every target for FUZZTIME (5s), except those in generated files
	@GO=$(GO) FUZZTIME=$(FUZZTIME) .ci/fuzz
	@cd hearsaymemberlist && GO=$(GO) FUZZTIME=$(FUZZTIME) ../.ci/fuzz

quorum-checker: quorum-processes ## look for two holders of a lock with real processes, and then in 2,000 simulations
	TEST_LONG=1 $(GO) test -timeout=0 ./quorum -seeds=2000 -samples=100 -members=1000 -v
	TEST_LONG=1 $(GO) test -timeout=0 ./placement -run=SimulatedQuorum -quorum-seeds=40

quorum-processes: ## the part of quorum-checker with real processes, for twice CHECKTIME (5m); needs Linux and root
	@GO=$(GO) TARGET=quorum-processes .ci/net-test -run='^TestOneHolder$$' -timeout=0 -parallel=4 -check-time=$(CHECKTIME)

disk-checker: ## kill the processes of a map on disk for CHECKTIME (5m), and damage its files
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/diskstore -run='RandomKills|FlippedBit' -check-time=$(CHECKTIME) -flips=3000 -v

fuzz-long: ## fuzz for an hour: also generated decoders, with FUZZINPUTS (10,000,000) corrupted inputs
	@GO=$(GO) FUZZTIME=2m GENFUZZTIME=1m .ci/fuzz
	@cd hearsaymemberlist && GO=$(GO) FUZZTIME=2m ../.ci/fuzz
	@GO=$(GO) FUZZTIME=1m GENFUZZTIME=1m .ci/generated "$(CURDIR)/.ci/fuzz"
	@GO=$(GO) .ci/generated $(GO) test ./conformance -run='^TestCorruptedInputs$$' -inputs=$(FUZZINPUTS) -timeout=0 -v

vuln: ## look for known vulnerabilities in the modules that users fetch, and their dependencies; needs the internet
	@FOLDERS=". $(MODULES)" .ci/vuln $(TOOL) govulncheck

memberlist-suites: ## run the tests of serf, Alertmanager and dskit on hearsaymemberlist; SUITEFLAGS=-h lists options
	$(GO) run ./internal/test/memberlistsuites $(SUITEFLAGS)

memberlist-trial: ## move clusters of serf processes to hearsay and back, and rotate their keys; TRIALFLAGS='-runs 2 -processes 8'; needs Linux; takes 10 minutes
	cd internal/test/serftrial && TEST_LONG=1 $(GO) test -count=1 -timeout=0 -v -run='^TestTrial$$|^TestKeysRotate' . -trial $(TRIALFLAGS)

compare-check: ## check the modules that compare hearsay with others
	@$(MODULE) internal/tools/compare
	@$(MODULE) internal/tools/compare/ring
	@$(MODULE) internal/tools/compare/providers

schemas: ## generate and compile all schemas below the directory SCHEMAS, and test every SAMPLE-th (8) package
	@GO=$(GO) .ci/schemas "$(SCHEMAS)"

### Measurements

bench: ## run benchmarks: BENCH=regexp, BENCHCOUNT=6; compare two outputs with benchstat
	$(GO) test -run='^$$' -bench='$(BENCH)' -benchmem -count=$(BENCHCOUNT) ./... | tee bench.out
	$(TOOL) benchstat bench.out

compare: ## compare the codecs with other implementations; fails if they are too slow
	cd internal/tools/compare && $(GO) test ./... && $(GO) test ./codec -run='^TestHearsayReachesMinimumSpeeds$$' -bars -v

compare-cluster: ## compare clusters of SIZES (16,128) nodes with memberlist; takes 9 minutes
	cd internal/tools/compare && $(GO) run ./cluster -n $(SIZES)

compare-detector: ## compare failure detection with memberlist in virtual time; fails if a bar is missed; DETECTORFLAGS=-h lists options; takes 3 minutes
	cd internal/tools/compare && $(GO) run ./faults $(DETECTORFLAGS)

compare-large: ## compare one node among 10,000 members with memberlist; LARGEFLAGS=-h lists options; needs Linux; takes 3 minutes
	cd internal/tools/compare && $(GO) run ./large $(LARGEFLAGS)

compare-calls: ## compare calls with the events and queries of serf, with memberlist and with gRPC; takes 5 minutes
	cd internal/tools/compare && $(GO) run ./cluster -calls

compare-topics: ## compare topics with NATS; TOPICFLAGS=-h lists options; needs Linux and nats-server; takes 3 minutes
	cd internal/tools/compare && $(GO) run ./topics $(TOPICFLAGS)

compare-events: ## compare the time from a changed label to the handlers of 16 agents with serf; takes a minute
	cd internal/tools/compare && $(GO) run ./events

compare-serf: ## compare serf on memberlist and on the bridge, with SIZES (16,128) processes; SERFFLAGS=-h lists options; needs Linux; takes 25 minutes
	cd internal/test/serftrial && $(GO) run ./compare -n $(SIZES) $(SERFFLAGS)

compare-sharded: ## compare the CPU of a change in package sharded with plain HTTP and Redis; needs redis-server; takes 2 minutes
	cd internal/tools/compare && $(GO) run ./sharded

compare-durable: ## compare synced writes to a map on disk with Redis; needs redis-server 7.2; takes 2 minutes
	cd internal/tools/compare && $(GO) run ./sharded -durable -each 3s

disk-size: ## measure the start and the memory of a map on disk, with many keys and with large values; needs Linux; takes 5 minutes
	cd internal/tools/compare && $(GO) run ./disksize -keys 100000,1000000
	cd internal/tools/compare && $(GO) run -exec 'prlimit --data=536870912' ./disksize -keys 32768 -bytes 65536 -read

compare-ring: ## compare the traffic of package placement with the hash ring of Mimir and Loki; takes 5 minutes
	cd internal/tools/compare/ring && $(GO) run .

compare-state: ## measure cluster state beside the store of Mimir and Loki; STATEFLAGS=-h lists options; takes 4 minutes
	cd internal/tools/compare/ring && $(GO) run ./state $(STATEFLAGS)

compare-providers: ## compare the provider for protoactor-go with automanaged and etcd; takes 2 minutes
	cd internal/tools/compare/providers && $(GO) run .

compare-election: ## compare Group.Lead with the election of etcd; fails if a bar is missed; ELECTIONFLAGS=-h lists options; needs Linux and etcd; takes 4 minutes
	cd internal/tools/compare/providers && $(GO) run ./election $(ELECTIONFLAGS)

large-clusters: ## start 256 nodes over QUIC and 1,000 over UDP in one process; takes 2 minutes
	cd internal/tools/compare && $(GO) run ./cluster -n 256 -only 'hearsay, QUIC' -one-by-one=false
	cd internal/tools/compare && $(GO) run ./cluster -n 1000 -only hearsay -one-by-one=false

# CORES=1 lets all agents share one core. QUOTA=100 limits each to a tenth of a core, as "100m" does in Kubernetes.
# SHORT=true leaves out doctor and the single crash, and ends the outage as soon as all know of it.
fleet: ## measure AGENTS (200) agents with SEEDS (3) that start GAP (0s) apart; also CORES, QUOTA, SHORT; needs Linux and root
	@GO=$(GO) TARGET=fleet .ci/net-test -run='^TestFleet$$' -timeout=20m -fleet=$(AGENTS) -gap=$(GAP) \
		-seeds=$(SEEDS) -cores=$(CORES) -quota=$(QUOTA) -short-fleet=$(SHORT)

quorum-fleet: ## kill the Raft leader of AGENTS (200) agents; fails if another lease has a gap above 1 s; needs Linux and root
	@GO=$(GO) TARGET=quorum-fleet .ci/net-test -run='^TestFleetLeases$$' -timeout=30m -fleet=$(AGENTS)

compare-fairness: ## let calls share a thin link with TCP; fails if a bar is missed; needs Linux and root; takes 2 minutes
	@GO=$(GO) TARGET=compare-fairness .ci/net-test -run='^TestFairness$$' -fairness=30s

compare-networks: ## measure the transports on a slow or faulty link; fails if TCP misses a bar; needs Linux and root; takes 15 minutes
	@$(GO) run ./internal/tools/networks $(NETWORKFLAGS)

quic-peers: ## measure memory, goroutines and CPU of PEERS (1,000) idle QUIC connections
	$(GO) test ./transport/quic -run='^$$' -bench='^BenchmarkIdleConnection$$' -benchtime=1x -args -peers=$(PEERS)

largest: ## measure the time and the memory for the largest files and messages that a node accepts
	TEST_LONG=1 $(GO) test -count=1 -v -run='^TestLargestInputs$$' ./internal/test/largest

sim-report: ## write docs/benchmarks/simulations.md; runs the simulations without a result in .sim-rows, 35 minutes for all
	$(GO) run ./cmd/hearsay sim -rows .sim-rows -report docs/benchmarks/simulations.md -parallel 1

### Releases

tag: ## commit and tag the release VERSION of all modules
	@GO=$(GO) MODULES="$(MODULES)" .ci/tag "$(VERSION)"

compat-record: ## record the names, files and datagrams of the last commit as a release
	@GO=$(GO) .ci/compat record

release-archives: ## build the archives and packages of a release in dist/, for Linux, macOS and Windows
	@GO=$(GO) .ci/release

### Others

run-actors: ## run virtual actors of protoactor-go in three processes, with HTTP in front
	cd protoactor && $(GO) run ./example

sim-page: ## build the simulator for browsers in dist/simulator
	@GO=$(GO) .ci/sim-page

replacement: ## the part of generate that writes hearsaymemberlist/replacement
	$(GO) run ./internal/tools/replacement

config-docs: ## write docs/reference/configuration.md from the tables of settings
	$(GO) test ./internal/config -run '^TestDocumentationEqualsTable$$' -update

reference-docs: config-docs ## write the references of settings, commands and metrics in docs/reference
	$(GO) test ./cmd/hearsay -run '^TestCommandReference' -update
	$(GO) test ./status -run '^TestMetricsReferenceIsCurrent$$' -update

plots: ## write the plots and tables of membership.json and detector.json in docs/benchmarks
	$(GO) run ./internal/tools/plots

clean: ## remove the files that other targets create
	rm -rf bin dist bench.out .sim-rows

test-sequential: test test-long ## deprecated: use test and test-long

test-concurrent: test-race test-long ## deprecated: use test-race and test-long
