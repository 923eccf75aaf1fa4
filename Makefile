# `make` lists the targets. CONTRIBUTING.md says when to run which. Recipes with logic are scripts in .ci.

export GO  ?= go
TRANSPORT  ?= udp
BENCH      ?= .
BENCHCOUNT ?= 6
# Only the command line sets these, because the environment may use such names for other things.
NAME   =
FLAGS  =
BASE   = HEAD
BUDGET = 1h

# All targets and scripts compile with these flags, because each other set would compile the standard library again. With
# -trimpath, all checkouts share the build cache. Leaving out debug information saves a seventh of the time.
BUILDFLAGS = -trimpath -gcflags=all=-dwarf=false
# Compiling takes most of the time of a first make run or make test, so these two also leave out inlining, except in the standard
# library. CI sets GCFLAGS to nothing, so that it tests the code as users compile it.
GCFLAGS = -gcflags='all=-dwarf=false -l' -gcflags=std=-dwarf=false
# This prefix gives the flags also to the go commands that a tool starts.
WITH_FLAGS = GOFLAGS="$$($(GO) env GOFLAGS) $(BUILDFLAGS)"
# Shuffling switches off Go's cache of results, so it is for runs with fresh seeds.
SHUFFLE = $(if $(filter-out 0,$(TEST_SEED_SHIFT)),-shuffle=on)
# With fewer garbage collections, compilers and simulations take a quarter less time.
test samesim mechanisms: export GOGC ?= 400

.DEFAULT_GOAL := help
# One target at a time: each can use all cores, and the output stays readable.
.NOTPARALLEL:
.PHONY: run test test-race test-long check samesim generate build ci ci-extended help
.PHONY: soak checker disk-checker mechanisms
.PHONY: compat go-get test-386 machines-test protoactor-upstream memberlist-suites memberlist-trial schemas
.PHONY: bench compare measure figures plots sim-report raise-root tag release-archives run-actors sim-page reference-docs clean

### Every day

run: ## run five members of examples/workers; TRANSPORT=udp (default), quic or tcp; V=1 shows the log of one
	$(if $(filter udp quic tcp,$(TRANSPORT)),,$(error TRANSPORT is "$(TRANSPORT)": use udp, quic or tcp))
	$(GO) run $(BUILDFLAGS) $(GCFLAGS) ./examples/$(TRANSPORT) $(if $(V),-v)

test: ## run the quick tests of all packages
	$(GO) test -vet=off $(BUILDFLAGS) $(GCFLAGS) $(SHUFFLE) $(FLAGS) ./...

test-race: ## run the quick and slow tests of concurrent code with the race detector
	@.ci/step test-race -- $(FLAGS)

test-long: ## run all tests, also the slow and long ones: processes, compilers, the previous release, large simulations
	@.ci/step test test-long-mixed test-long-sequential test-long-race -- $(FLAGS)

check: ## check the code without running it: generated files, format, vet, linter
	@.ci/step check

samesim: ## show that all simulations run exactly as at the commit BASE (HEAD); FLAGS=-h lists options
	$(WITH_FLAGS) $(GO) run ./internal/tools/samesim -base $(BASE) $(FLAGS)

generate: ## generate gen/ from the schema and the interfaces, and the variant of hearsaymemberlist
	$(WITH_FLAGS) $(GO) generate ./...

build: ## build the commands into bin/
	$(GO) build $(BUILDFLAGS) -o bin/ ./cmd/...

ci: ## run the tests and checks of all modules, or the steps in NAME; NAME=list lists them; needs Linux and root
	@.ci/run $(NAME)

ci-extended: ## run all other checks of the last commit, or those in NAME; takes hours, and resumes; needs Linux and root
	@.ci/extended $(NAME)

help: ## list the targets
	@awk -F ':.*## ' '/^### / { print (groups++ ? "\n" : "") substr($$0, 5) } \
	    /^[a-z0-9-]+:.*## / { printf "  make %-20s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

### Guarantees

soak: ## run all checkers, or those in NAME, with fresh seeds for the time BUDGET (1h)
	@.ci/soak "$(BUDGET)" $(NAME)

checker: ## run the checkers in NAME at their full size; NAME=list lists them
	@.ci/checker $(NAME) -- $(FLAGS)

disk-checker: ## kill the processes of a map on disk, damage its files, and replace its hosts
	@.ci/checker disk -- $(FLAGS)

mechanisms: ## switch off each mechanism behind a guarantee, and name a test that fails; FLAGS=regexp selects
	TEST_SEED_SHIFT=0 $(WITH_FLAGS) $(GO) run ./internal/tools/mechanisms $(FLAGS)

### Compatibility

compat: ## check the data of every release, and the names, clusters, programs and scripts of the previous one
	@.ci/step compat

go-get: ## fetch each module from a bare clone of the last commit, with and without tags
	@.ci/step go-get

test-386: ## run the tests of wire formats, placement and files with 32 bits; needs Linux on amd64
	@.ci/step test-386 -- $(FLAGS)

machines-test: ## test clusters of an amd64, a 386 and an arm64 agent; needs Linux on amd64, and qemu-user
	@.ci/step machines-test -- $(FLAGS)

protoactor-upstream: ## run the tests of protoactor-go with hearsay's provider; takes 2 minutes
	@.ci/step protoactor-upstream

memberlist-suites: ## run the tests of serf, Alertmanager and dskit on hearsaymemberlist; FLAGS=-h lists options
	$(WITH_FLAGS) $(GO) run ./internal/test/memberlistsuites $(FLAGS)

memberlist-trial: ## move serf clusters to hearsay and back; FLAGS='-runs 2 -processes 8'; needs an idle Linux; takes 10 minutes
	@mkdir -p dist
	cd internal/test/serftrial && TEST_LONG=1 $(WITH_FLAGS) $(GO) test -count=1 -timeout=0 -v -artifacts -outputdir="$(CURDIR)/dist" \
		-run='^TestTrial$$|^TestKeysRotate' . -trial $(FLAGS)

schemas: ## generate and compile all schemas below the directory SCHEMAS, and test every SAMPLE-th (8) package
	@.ci/schemas "$(SCHEMAS)"

### Measurements

bench: ## run benchmarks: BENCH=regexp, BENCHCOUNT=6; compare two outputs with benchstat
	$(GO) test $(BUILDFLAGS) -run='^$$' -bench='$(BENCH)' -benchmem -count=$(BENCHCOUNT) ./... | tee bench.out
	$(WITH_FLAGS) $(GO) tool -modfile=internal/tools/tools.mod benchstat bench.out

compare: ## compare hearsay with other systems: NAME (codecs) selects, NAME=list lists, FLAGS gives options
	@.ci/compare $(or $(NAME),codecs) -- $(FLAGS)

measure: ## measure hearsay at a large size: NAME selects, NAME=list lists, FLAGS gives options
	@.ci/measure $(NAME) -- $(FLAGS)

figures: ## measure the tables of docs/benchmarks, or those in NAME, and write them; NAME=list lists; needs an idle Linux for 30 minutes
	@.ci/figures $(NAME) -- $(FLAGS)

plots: ## write the plots and tables of membership.json and detector.json in docs/benchmarks
	$(GO) run $(BUILDFLAGS) ./internal/tools/plots

sim-report: ## write dist/simulations.md; runs the simulations without a result in .sim-rows, an hour for all
	@mkdir -p dist
	$(GO) run $(BUILDFLAGS) ./cmd/hearsay sim -rows .sim-rows -report dist/simulations.md -parallel 1

### Releases

raise-root: ## let the other modules require the last commit of hearsay, and commit that
	@.ci/required-root raise

tag: ## commit and tag the release VERSION of all modules
	@.ci/tag "$(VERSION)"

release-archives: ## build the archives and packages of a release in dist/, for Linux, macOS and Windows
	@.ci/release

### Others

run-actors: ## run virtual actors of protoactor-go in three processes, with HTTP in front
	cd protoactor && $(GO) run $(BUILDFLAGS) ./example

sim-page: ## build the simulator for browsers in dist/simulator
	@.ci/sim-page

reference-docs: ## write the references of settings and metrics in docs/reference
	$(GO) test $(BUILDFLAGS) ./internal/config -run '^TestDocumentationEqualsTable$$' -update
	$(GO) test $(BUILDFLAGS) ./status -run '^TestMetricsReferenceIsCurrent$$' -update

clean: ## remove the files that other targets create, except the results in .soak and .extended
	rm -rf bin dist bench.out .sim-rows
