# `make` lists the everyday targets, and `make help-all` all. CONTRIBUTING.md says what each check runs.

GO         ?= go
TRANSPORT  ?= udp
SHIFTS     ?= 30
FUZZTIME   ?= 5s
FUZZLONG   ?= 2m
FUZZGEN    ?= 1m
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
SUITEFLAGS ?=
TRIALFLAGS ?=
TESTFLAGS  ?=
HOLDERTESTS ?= Holder
# Only the command line sets these, because the environment may use such names for other things.
NAME        = codecs
FLAGS       =
COMMIT      =
# A checker runs its number of seeds divided by this.
DIVISOR     = 1
TOOL        = $(GO) tool -modfile="$(CURDIR)/internal/tools/tools.mod"
STATICCHECK = $(TOOL) staticcheck
TEST        = $(GO) test -vet=off -shuffle=on $(TESTFLAGS)
LONG        = GO=$(GO) .ci/long $(TESTFLAGS)
MODULE      = GO=$(GO) .ci/module
ROOT        = GO=$(GO) MODULES="$(MODULES)" RELEASED="$(RELEASED)" .ci/required-root
SOAK        = GO=$(GO) SHIFTS="$(SHIFTS)" RUNS="$(RUNS)" FUZZTIME=$(FUZZTIME) RACE=$(RACE) SIMULATIONS='$(SIMULATIONS)' \
    SEQUENTIAL="$(SEQUENTIAL)" CONCURRENT="$(CONCURRENT)" .ci/soak
share       = $$(($(1) / $(DIVISOR)))

# Every test adds this number to its seeds.
export TEST_SEED_SHIFT ?= 0

# With fewer collections, compilers and simulations take a quarter less time. Measurements keep the default.
test test-386 test-race test-long-mixed test-long-sequential test-long-race check modules memberlist-module other-modules \
    go-get go-get-memberlist soak test-seeds mechanisms: export GOGC ?= 400

# By default, each process with the race detector sleeps for a second at its end.
export GORACE ?= atexit_sleep_ms=0

# The race detector needs cgo and a C compiler.
CC_FOUND := $(shell command -v "$$($(GO) env CC | cut -d' ' -f1)" 2>/dev/null)
RACE     := $(if $(and $(CC_FOUND),$(filter 1,$(shell $(GO) env CGO_ENABLED))),-race)

# These tests simulate in virtual time, or check code, files and the use of memory. The race detector takes
# ten times as long, and finds nothing: other tests run the same code in several goroutines.
SEQUENTIAL := ./cmd/hearsay-gen ./cmd/protoc-gen-hearsay ./docs ./gen/... ./internal/test/archtest ./internal/protocol/calls \
    ./internal/codegen ./internal/test/compat ./internal/test/largest ./internal/tools/mechanisms ./internal/protocol/records ./internal/sim/... \
    ./internal/basics/sortedlist ./membership ./placement/placementtest ./placement/sharded ./placement/sharded/shardedtest ./sim ./state \
    ./clusterstate/... ./internal/agent/keys ./quorum/...
# These have tests of both kinds. The simulations are those with this pattern.
MIXED       := ./docs/snippets ./examples/cache ./examples/invalidation ./examples/scheduler ./examples/silences \
    ./internal/agent/hooks ./internal/test/nodetest ./placement ./topic
SIMULATIONS := ^TestSimulated
# These need root, a browser or an emulator, and have targets of their own.
SEPARATE    := ./internal/test/nettest/hosts ./internal/operate/livepage/pagetest ./internal/test/machines
CONCURRENT   = $(filter-out $(shell $(GO) list $(SEQUENTIAL) $(SEPARATE)),$(shell $(GO) list ./...))
# The tests with hostile members and outsiders.
HOSTILE     := membership/hostile_test.go membership/own_standing_test.go transport/quic/identity_test.go ./internal/test/nettest
# These compute what other machines must compute too, read lengths from peers and files, or use structs of the kernel.
PORTABLE    := . ./wire/... ./state ./placement ./placement/sharded/diskstore ./clusterstate/internal/... ./internal/protocol/calls \
    ./internal/system/logfile ./internal/protocol/records ./transport/internal/icmp ./transport/udp/...

# Users fetch these modules, which require hearsay.
MODULES := otel hearsaygrpc hearsayprom protoactor hearsaymemberlist

# The released versions, with which agents and programs must be compatible. The oldest is first.
RELEASED ?= a4d55d8 7ee42df d4a7459 dc14fa6a

.DEFAULT_GOAL := help
# One target at a time: each can use all cores, and the output stays readable.
.NOTPARALLEL:
.PHONY: memberlist-module memberlist-users other-modules test-386 machines-test cross-modules required-root raise-root soak-report test-long-mixed test-long-sequential test-long-race holders-small holders-large compare-codecs run test test-race test-long check generate build ci help help-all net-test modules compat doctor-test page-test openapi-client protoactor-upstream deploy-check rollout-test package-test go-get fresh fmt vet lint tidy cross otel grpc prom protoactor memberlist replacement go-get-memberlist memberlist-suites memberlist-trial compare-serf soak test-seeds test-hostile holders shard-checker topic-checker state-checker models mechanisms fuzz fuzz-long vuln compare-check schemas bench compare compare-cluster compare-detector compare-large compare-calls compare-topics compare-events compare-sharded compare-durable disk-size disk-checker compare-ring compare-state compare-providers compare-election quorum-checker quorum-processes quorum-fleet compare-fairness compare-networks large-clusters fleet quic-peers largest sim-report tag compat-record release-archives run-actors sim-page config-docs reference-docs plots clean test-sequential test-concurrent

# LIST prints each group of targets under its heading, with an empty line between two groups.
LIST = awk -F ':.*\#\# ' '/^\#\#\# / { print (groups++ ? "\n" : "") substr($$0, 5) } /^[a-z0-9-]+:.*\#\# / { \
    if ($$1 != "compare-check") sub(/^compare-/, "compare NAME=", $$1); printf "  make %-22s %s\n", $$1, $$2 }'
COMPARISONS = $(filter-out check,$(shell sed -n 's/^compare-\([a-z]*\):.*/\1/p' $(MAKEFILE_LIST)))
UNKNOWN     = $(filter-out list $(COMPARISONS),$(NAME))

### Every day

run: ## run the five-node example; TRANSPORT=udp (default), quic, tcp or memory; V=1 shows events
	$(GO) run ./examples/$(TRANSPORT) $(if $(V),-v)

test: ## run the quick tests of all packages
	$(TEST) ./...

test-race: ## run the quick tests of concurrent code with the race detector
	@$(if $(RACE),:,echo "make test-race: the race detector needs a C compiler, such as gcc, and CGO_ENABLED=1" >&2; exit 1)
	@$(TEST) -race -skip='$(SIMULATIONS)' $(CONCURRENT)
	@$(TEST) -race -run='^TestNoteOfTheExampleOutlivesItsMember$$|^TestConcurrent' ./placement/sharded ./clusterstate

test-long: test-long-mixed test-long-sequential test-long-race ## run the long tests: processes, compilers, released versions, large simulations

check: required-root fresh fmt vet lint tidy cross ## check the code without running it: generated files, format, vet, linter

generate: ## generate gen/ from the schema and the interfaces, and the variant of hearsaymemberlist
	$(GO) generate ./...

build: ## build the commands into bin/
	$(GO) build -trimpath -o bin/ ./cmd/...

ci: ## run test, test-386, test-race, test-long, net-test, check, modules and go-get-memberlist; needs Linux and root
	@.ci/run

help: ## list the everyday targets
	@$(LIST) $(MAKEFILE_LIST) | sed '/^$$/,$$d'

help-all: ## list all targets
	@$(LIST) $(MAKEFILE_LIST)

### Further checks of each change

test-386: ## run the quick tests of wire, placement and files with 32 bits; PORTABLE selects other packages; needs Linux on amd64
	GOARCH=386 CGO_ENABLED=0 $(TEST) -skip='$(SIMULATIONS)' $(PORTABLE)

machines-test: ## test clusters of an amd64, a 386 and an arm64 agent; needs Linux on amd64, and qemu-user
	TEST_LONG=1 TEST_NO_SKIP=1 $(GO) test -vet=off -count=1 -timeout=30m -v ./internal/test/machines $(FLAGS)

cross-modules: ## type-check all modules that users fetch for 386 and arm
	@for folder in . $(MODULES) hearsaymemberlist/replacement; do \
	    echo "module $$folder" && $(GO) run ./internal/tools/crosscheck -C $$folder linux/386 linux/arm || exit; done

net-test: ## test clusters of processes in network namespaces; needs Linux and root
	@GO=$(GO) .ci/net-test

modules: memberlist-module other-modules ## vet, lint and test the other modules: those that users fetch, those that test hearsaymemberlist, and examples

compat: ## check names and files of the released versions, upgrade and downgrade clusters under load, and run their examples and scripts
	@GO=$(GO) RELEASED="$(RELEASED)" .ci/compat

doctor-test: ## test hearsay doctor in network namespaces, also with a wrong clock and the released version
	@GO=$(GO) RELEASED="$(RELEASED)" .ci/doctor-test

page-test: sim-page ## test the web UI in Chromium; SCREENSHOTS=docs/images updates the pictures
	TEST_LONG=1 TEST_NO_SKIP=1 $(GO) test ./internal/operate/livepage/pagetest -count=1 -v -args -simulator="$(CURDIR)/dist/simulator" $(if $(SCREENSHOTS),-screenshots="$(CURDIR)/$(SCREENSHOTS)")

openapi-client: ## compile a TypeScript client from admin/openapi.yaml against real answers; needs npm
	@GO=$(GO) .ci/openapi-client

protoactor-upstream: ## run the tests of protoactor-go that take a provider with that of hearsay; takes 2 minutes
	@GO=$(GO) .ci/protoactor-upstream

deploy-check: ## test the files in deploy/ with a Kubernetes control plane, the query engine of Prometheus, and systemd
	@GO=$(GO) .ci/deploy-check $(TESTFLAGS)

rollout-test: ## restart the agents of deploy/ one by one under load, with a full store and their memory limits; needs Linux and root
	@GO=$(GO) TARGET=$@ .ci/net-test -run='^TestRollout' -timeout=30m -parallel=1 -args -full

package-test: ## build the .deb and the .rpm, and install the former on containers with systemd; needs Linux and root
	@GO=$(GO) .ci/package-test

go-get: required-root ## fetch each module from a bare clone of the last commit, with and without tags; needs the history of git
	@GO=$(GO) MODULES="$(MODULES)" .ci/go-get

go-get-memberlist: ## the part of go-get that fetches hearsaymemberlist, and builds a program with serf on its variant
	@GO=$(GO) .ci/go-get memberlist

### Parts of test-long, check and modules

test-long-mixed: ## run the long tests of concurrent packages that do without the race detector
	@$(LONG) -run='$(SIMULATIONS)' $(MIXED)
	@TEST_LONG=1 $(TEST) -run='^TestSuiteDetectsFaults$$/allocates' ./transport/transporttest
	@TEST_LONG=1 $(TEST) -run='^TestOversizedImportStaysWithinTheAdvisedLimit$$' ./cmd/hearsay

test-long-sequential: ## run the long tests of packages without concurrency
	@$(LONG) $(SEQUENTIAL)

test-long-race: ## run the other long tests, with the race detector
	@$(LONG) $(RACE) -skip='$(SIMULATIONS)' $(CONCURRENT)

required-root: ## fail if the other modules require a version of hearsay that lacks a repair, or with STRICT=1 any change
	@$(ROOT) $(if $(filter 1,$(STRICT)),strict,check)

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
	$(GO) run ./internal/tools/crosscheck darwin/arm64 windows/amd64 linux/arm64 linux/arm freebsd/amd64

otel: ## check the module that exports metrics to OpenTelemetry
	@$(MODULE) otel

grpc: ## check the module hearsaygrpc
	@$(MODULE) hearsaygrpc $(RACE)

prom: ## check the module hearsayprom
	@$(MODULE) hearsayprom

# protoactor-go has data races of its own, so these tests run without the race detector.
protoactor: ## check the module with the provider for protoactor-go
	@$(MODULE) protoactor

other-modules: otel grpc prom protoactor memberlist-users ## the part of modules without hearsaymemberlist itself
	@$(MODULE) examples/tutorial
	@$(MODULE) examples/state

memberlist: memberlist-module memberlist-users ## check the module hearsaymemberlist, its variant, and the modules that test them

memberlist-module: ## the part of memberlist with hearsaymemberlist itself
	@$(MODULE) hearsaymemberlist $(RACE)

memberlist-users: ## the rest of memberlist
	@$(MODULE) hearsaymemberlist/replacement
	@for suite in serf alertmanager dskit; do $(MODULE) internal/test/memberlistsuites/$$suite || exit; done
	@$(MODULE) internal/test/serftrial
	cd internal/test/serftrial && $(GO) mod tidy -diff -modfile=bridge.mod

### Every night

soak: ## run test-long and the targets from test-seeds to fuzz with fresh seeds; takes hours, and resumes; MINUTES=30, PARTS=regexp, FRESH=1
	@$(SOAK) run

soak-report: ## print the parts of the soak, with their results
	@$(SOAK) report

test-seeds: ## run the quick tests under SHIFTS (30) shifts of their seeds
	@GO=$(GO) .ci/seeds $(SHIFTS) ./...

test-hostile: ## run the quick tests with hostile members under 200 shifts
	@GO=$(GO) .ci/seeds $(call share,200) $(HOSTILE)

shard-checker: ## play 2,000 simulated lives of shards with faults, and 2,000 with deployments, without excuses
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/shardedtest -run='ManyLives|ManyDeployments' -first-life=0 -lives=$(call share,2000) -v

holders: holders-small holders-large ## look for two holders of a shard and for lost writes in long simulations

holders-small: ## the part of holders with many seeds
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/shardedtest -run='ManySeeds|Lossy' -seeds=$(call share,2000) -lossy-seeds=$(call share,100) -v
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/placementtest -run=Holder -holder-seeds=$(call share,100)
	TEST_LONG=1 $(GO) test -timeout=0 ./internal/agent/keys -key-seeds=$(call share,100)
	TEST_LONG=1 $(GO) test -timeout=0 ./internal/test/nodetest -run=RestartOfTheSeedsInManyRuns -restart-seeds=$(call share,200)

holders-large: ## the part of holders with 64 and 300 members; HOLDERTESTS=regexp selects tests
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/placementtest -run='$(HOLDERTESTS)/n(64|300)' -holder-nodes=300

topic-checker: ## look for duplicates, gaps without a notice and needless notices in topics, with 2,000 seeds
	TEST_LONG=1 GOGC=400 $(GO) test -timeout=0 ./topic -run=Checker -seeds=$(call share,2000)

state-checker: ## run both checkers of cluster state RUNS (10,000) times; takes 15 minutes
	TEST_LONG=1 $(GO) test -timeout=0 ./clusterstate/internal/ledger ./clusterstate -run='^TestLedgersEqualTheModel$$|^TestResetsFollowInheritedParts$$|^TestGuaranteesHoldUnderFaults$$' -runs=$(RUNS)

models: ## check the models of cluster state and of in-sync sets; needs spin and gcc
	@.ci/models

mechanisms: ## switch off each mechanism of protocol, lease, placement, calls and cluster state, and name a test that fails
	TEST_SEED_SHIFT=0 $(GO) run ./internal/tools/mechanisms $(FLAGS)

fuzz: ## fuzz every target for FUZZTIME (5s), except those in generated files
	@GO=$(GO) FUZZTIME=$(FUZZTIME) .ci/fuzz
	@cd hearsaymemberlist && GO=$(GO) FUZZTIME=$(FUZZTIME) ../.ci/fuzz

quorum-checker: quorum-processes ## look for two holders of a lock with real processes, and then in 2,000 simulations
	TEST_LONG=1 $(GO) test -timeout=0 ./quorum -seeds=2000 -samples=100 -members=1000 -v
	TEST_LONG=1 $(GO) test -timeout=0 ./placement -run=SimulatedQuorum -quorum-seeds=40

quorum-processes: ## the part of quorum-checker with real processes, for twice CHECKTIME (5m); needs Linux and root
	@GO=$(GO) TARGET=quorum-processes .ci/net-test -run='^TestOneHolder$$' -timeout=0 -parallel=4 -check-time=$(CHECKTIME)

disk-checker: ## kill the processes of a map on disk for CHECKTIME (5m), damage its files, and replace its hosts
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/diskstore -run=Deployments -replacements=20 -transports=udp,quic,tcp -v
	TEST_LONG=1 $(GO) test -timeout=0 ./placement/sharded/diskstore -run='RandomKills|FlippedBit' -check-time=$(CHECKTIME) -flips=3000 -v

fuzz-long: ## fuzz each target for FUZZLONG (2m) and each generated one for FUZZGEN (1m), then decode FUZZINPUTS (10,000,000) corrupted inputs; takes hours
	@GO=$(GO) FUZZTIME=$(FUZZLONG) GENFUZZTIME=$(FUZZGEN) .ci/fuzz
	@cd hearsaymemberlist && GO=$(GO) FUZZTIME=$(FUZZLONG) ../.ci/fuzz
	@GO=$(GO) FUZZTIME=$(FUZZGEN) GENFUZZTIME=$(FUZZGEN) .ci/generated "$(CURDIR)/.ci/fuzz"
	@GO=$(GO) .ci/generated $(GO) test ./conformance -run='^TestCorruptedInputs$$' -inputs=$(FUZZINPUTS) -timeout=0 -v

vuln: ## look for known vulnerabilities in the modules that users fetch, and their dependencies; needs the internet
	@FOLDERS=". $(MODULES)" .ci/vuln $(TOOL) govulncheck

memberlist-suites: ## run the tests of serf, Alertmanager and dskit on hearsaymemberlist; SUITEFLAGS=-h lists options
	$(GO) run ./internal/test/memberlistsuites $(SUITEFLAGS)

memberlist-trial: ## move clusters of serf processes to hearsay and back, and rotate their keys; TRIALFLAGS='-runs 2 -processes 8'; needs Linux, and no other load; takes 10 minutes
	@mkdir -p dist
	cd internal/test/serftrial && TEST_LONG=1 $(GO) test -count=1 -timeout=0 -v -artifacts -outputdir="$(CURDIR)/dist" \
		-run='^TestTrial$$|^TestKeysRotate' . -trial $(TRIALFLAGS)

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

compare: $(if $(UNKNOWN),,$(addprefix compare-,$(filter-out list,$(or $(NAME),codecs)))) ## compare hearsay with others: NAME (codecs) selects, NAME=list lists, FLAGS gives options
	@$(if $(UNKNOWN)$(filter list,$(NAME)),$(LIST) $(MAKEFILE_LIST) | grep '^  make compare NAME=',:)
	@$(if $(UNKNOWN),echo "make compare: there is no comparison $(UNKNOWN): use one of those above" >&2; exit 2,:)

disk-size: ## measure the start and the memory of a map on disk, with many keys and with large values; needs Linux; takes 5 minutes
	cd internal/tools/compare && $(GO) run ./disksize -keys 100000,1000000
	cd internal/tools/compare && $(GO) run -exec 'prlimit --data=536870912' ./disksize -keys 32768 -bytes 65536 -read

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

quic-peers: ## measure memory, goroutines and CPU of PEERS (1,000) idle QUIC connections
	$(GO) test ./transport/quic -run='^$$' -bench='^BenchmarkIdleConnection$$' -benchtime=1x -args -peers=$(PEERS)

largest: ## measure the time and the memory for the largest files and messages that a node accepts
	TEST_LONG=1 $(GO) test -count=1 -v -run='^TestLargestInputs$$' ./internal/test/largest

sim-report: ## write docs/benchmarks/simulations.md; runs the simulations without a result in .sim-rows, an hour for all
	$(GO) run ./cmd/hearsay sim -rows .sim-rows -report docs/benchmarks/simulations.md -parallel 1

### Comparisons

# A comparison is a target compare-NAME. Its own variable, such as SERFFLAGS, is an older name of FLAGS.
compare-codecs: ## the codecs with other implementations; fails if they are too slow
	cd internal/tools/compare && $(GO) test ./... && $(GO) test ./codec -run='^TestHearsayReachesMinimumSpeeds$$' -bars -v $(FLAGS)

compare-cluster: ## clusters of SIZES (16,128) nodes with memberlist; takes 9 minutes
	cd internal/tools/compare && $(GO) run ./cluster -n $(SIZES) $(FLAGS)

compare-detector: ## failure detection with memberlist in virtual time; fails if a bar is missed; FLAGS=-h lists options; takes 3 minutes
	cd internal/tools/compare && $(GO) run ./faults $(DETECTORFLAGS) $(FLAGS)

compare-large: ## one node among 10,000 members with memberlist; FLAGS=-h lists options; needs Linux; takes 3 minutes
	cd internal/tools/compare && $(GO) run ./large $(LARGEFLAGS) $(FLAGS)

compare-calls: ## calls with the events and queries of serf, with memberlist and with gRPC; takes 5 minutes
	cd internal/tools/compare && $(GO) run ./cluster -calls $(FLAGS)

compare-topics: ## topics with NATS; FLAGS=-h lists options; needs Linux and nats-server; takes 3 minutes
	cd internal/tools/compare && $(GO) run ./topics $(TOPICFLAGS) $(FLAGS)

compare-events: ## the time from a changed label to the handlers of 16 agents with serf; takes a minute
	cd internal/tools/compare && $(GO) run ./events $(FLAGS)

compare-serf: ## serf on memberlist and on the bridge, with SIZES (16,128) processes; FLAGS=-h lists options; needs Linux; takes 25 minutes
	cd internal/test/serftrial && $(GO) run ./compare -n $(SIZES) $(SERFFLAGS) $(FLAGS)

compare-sharded: ## the CPU of a change in package sharded with plain HTTP and Redis; needs redis-server; takes 2 minutes
	cd internal/tools/compare && $(GO) run ./sharded $(FLAGS)

compare-durable: ## synced writes to a map on disk with Redis; needs redis-server 7.2; takes 2 minutes
	cd internal/tools/compare && $(GO) run ./sharded -durable -each 3s $(FLAGS)

compare-ring: ## the traffic of package placement with the hash ring of Mimir and Loki; takes 5 minutes
	cd internal/tools/compare/ring && $(GO) run . $(FLAGS)

compare-state: ## cluster state beside the store of Mimir and Loki; FLAGS=-h lists options; takes 4 minutes
	cd internal/tools/compare/ring && $(GO) run ./state $(STATEFLAGS) $(FLAGS)

compare-providers: ## the provider for protoactor-go with automanaged and etcd; takes 2 minutes
	cd internal/tools/compare/providers && $(GO) run . $(FLAGS)

compare-election: ## Group.Lead with the election of etcd; fails if a bar is missed; FLAGS=-h lists options; needs Linux and etcd; takes 4 minutes
	cd internal/tools/compare/providers && $(GO) run ./election $(ELECTIONFLAGS) $(FLAGS)

compare-fairness: ## calls that share a thin link with TCP; fails if a bar is missed; needs Linux and root; takes 2 minutes
	@GO=$(GO) TARGET=compare-fairness .ci/net-test -run='^TestFairness$$' -fairness=30s $(FLAGS)

compare-networks: ## the transports on a slow or faulty link; fails if TCP misses a bar; needs Linux and root; takes 15 minutes
	@$(GO) run ./internal/tools/networks $(NETWORKFLAGS) $(FLAGS)

### Releases

raise-root: ## let the other modules require the last commit of hearsay, and commit that
	@$(ROOT) raise

tag: ## commit and tag the release VERSION of all modules
	@GO=$(GO) MODULES="$(MODULES)" .ci/tag "$(VERSION)"

compat-record: ## record the names, files and datagrams of the last commit, or of COMMIT, as a release
	@GO=$(GO) .ci/compat record $(COMMIT)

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

clean: ## remove the files that other targets create, except the results in .soak
	rm -rf bin dist bench.out .sim-rows

test-sequential: test test-long ## deprecated: use test and test-long

test-concurrent: test-race test-long ## deprecated: use test-race and test-long
