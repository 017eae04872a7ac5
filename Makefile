# The first four targets are all that most changes need. make help lists the others.
# The labs, which boot hosts or fetch other programs, are in mesh-tests/labs.mk.

.PHONY: build demo test lint help slow test-race slow-race lint-new govulncheck fuzz sim mutants bench bench-backups install release goflags clean

build: ## compile bin/suffrage
	@test -e $(BIN) || echo "Compiling. The first time takes about 2 minutes."
	go build -o $(BIN) ./cmd/suffrage

# A fleet of five hosts on this machine: one voter becomes slow, and its vote moves.
demo: build ## watch a vote move in a fleet on this machine
	$(BIN) demo

# make test needs no root and no C compiler. It leaves out the tests that take long, and those of deploy and
# mesh-tests. Its one whole swap runs alone, because the linker would starve its five hosts.
test: ## run the quick tests; needs no root
	@echo "This takes about 5 minutes on two cores. Each package says when it is done."
	@go test -short $(TEST_FLAGS) \
	  $$(go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | grep -vE '^suffrage/(deploy|mesh-tests)')
	@echo "Now a vote moves between real etcd members, while clients write."
	@set -e; program=$$(mesh-tests/lab.sh --no-clock); \
	SUFFRAGE_LAB_BIN=$$program go test -count=1 -run '^TestSwapAskedFor$$' ./mesh-tests/loopback
	@echo "Left out: long and root-only tests (make slow), and the labs (make check)."

lint: lint-new ## check the source and the docs
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "not formatted: $$out"; exit 1; }
	go vet ./...
	go tool staticcheck ./...
	@go test -count=1 -run $(LINTED) ./cmd/suffrage ./internal/codetest ./membership ./mesh-tests/ci ./mesh-tests/scripted

help: ## list the targets
	@awk -F ':.*## ' 'FNR == 1 && NR > 1 { print "\nThe labs (mesh-tests/README.md). Most need root." } \
	  /^[a-z0-9-]+:.*## / { printf "make %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

### Settings that all targets share

BIN  := bin/suffrage
CC   ?= cc
RACE := $(shell command -v $(firstword $(CC)) >/dev/null 2>&1 && echo -race)

# Everything but the race detector is built in the same way, so that nothing is compiled twice.
#
# - Without cgo the program is static: it runs with any libc, and with none.
# - It has no tables for a debugger. Stack traces and profiles do not need them. To debug, use plain go build.
# - go test leaves go vet to make lint, because vet reads all dependencies again.
# - The compiler and the linker collect their garbage only at 1 GiB.
export CGO_ENABLED := 0
export GOFLAGS     := $(shell go env GOFLAGS) -trimpath -gcflags=all=-dwarf=false -ldflags=-w -vet=off \
                      '-toolexec=env GOGC=off GOMEMLIMIT=1GiB'

# Properties draw the same cases in each run, so that a commit's result does not depend on luck. RAPID_SEED=0 draws
# new ones.
export RAPID_SEED ?= 1

# Tests keep their datastores in the temporary directory, which is in memory on many systems.
export SUFFRAGE_ALLOW_IN_MEMORY := 1

# The race detector makes the arithmetic of TLS and of regular expressions many times slower. So we build
# these libraries without it. GORACE turns off its sleep of one second at the end of each process.
ARITHMETIC := $(addprefix crypto/internal/fips140/,edwards25519/... mlkem nistec/... bigmod sha3) regexp/... golang.org/x/crypto/blowfish
ifneq ($(RACE),)
RACE     += $(ARITHMETIC:%=-gcflags=%=-race=false)
RACE_ENV := CGO_ENABLED=1 GORACE=atexit_sleep_ms=0
endif
GOTEST := $(RACE_ENV) go test $(RACE)

# These tests only read the source and the docs. make lint runs them, and the other targets leave them out.
LINT_TESTS := OneWayForEachJob EveryConfirmedChangeIsAnAction ImportsPointDown FilesPointDown Pure LogLinesFollowTheRules \
              CommandsStayOutOfProse NoLogicReadsOurProse AdvisedCommandsParse WrongAdviceIsFound ReleasedProgramHasNoScript \
              FactsOfEtcdAreCited DocsAreLinked InstallPageNeedsNoOther DocsTablesSayItOnce DocsCommandsAreRun DocsShowCommandsThatParse \
              EveryTestIsInTheGateOrInAPart LabelsSayWhoRunsATest HeadingsOfPartsCoverTheProduct
space      := $() $()
LINTED     := '^Test($(subst $(space),|,$(LINT_TESTS)))$$'
# The longest packages start first, so that none runs alone at the end.
LONGEST := ./cmd/suffrage ./membership/memtest ./membership/etcd ./membership/control
# With TEST_LOG=PREFIX the whole output is kept in PREFIX.json, where CI finds skips and retries.
TESTED   = $$(go tool -n gotestsum) --format pkgname --format-hide-empty-pkg --hide-summary skipped $(TEST_LOG:%=--jsonfile '%.json') --

# Most tests that run side by side wait for etcd, so four at once in each of three packages are not too
# many for two cores.
TEST_FLAGS := -count=1 -p 3 -parallel 4 -timeout 30m -skip $(LINTED)

# These targets mostly compile and compute. GOGC trades memory for their time.
test test-race slow slow-race lint lint-new mutants sim traces: export GOGC := 300

### More tests and checks

# All tests that need no lab. Some need root, and skip without it.
slow: ## run all tests that need no lab
	@echo "This takes about 10 minutes on two cores. Each package says when it is done."
	@$(TESTED) $(TEST_FLAGS) $$(go list $(LONGEST) ./... | grep -vx suffrage/mesh-tests/kills)

# make slow and make kills with the race detector, which needs a C compiler and compiles all dependencies again. make test-race
# leaves out the long tests. RACED='./lease/...' selects packages.
RACED ?= $(LONGEST) ./...
# The race detector makes these packages ten times slower. They run in one goroutine, so it finds nothing in them.
UNRACED := ./fitness ./membership ./membership/memtest ./mesh-tests/traces ./deploy/grafana
test-race: SHORT := -short
test-race: override TEST_LOG :=
test-race: ## run the quick tests with the race detector
slow-race: ## run slow and kills with the race detector
test-race slow-race:
	@test -n "$(RACE)" || { echo "The race detector needs a C compiler, and there is no $(CC). Install gcc." >&2; exit 1; }
	@$(RACE_ENV) $(TESTED) $(RACE) $(SHORT) $(TEST_FLAGS) $$(go list $(RACED) | grep -vxF "$$(go list $(UNRACED))")

# golangci-lint checks only the lines that are new since this commit. It does not move with the releases.
LINT_SINCE := 37b5dc2036694d05b9e87516bee70755310db39f
# It is fetched, because compiling it takes minutes. GOLANGCI_LINT=FILE takes your own.
LINT_VERSION  := 2.12.2
GOLANGCI_LINT ?= $$(CONDA_ONLY=1 mesh-tests/tools/conda.sh golangci-lint-$(LINT_VERSION) \
                   golangci-lint golangci-lint=$(LINT_VERSION))/golangci-lint
lint-new: ## check only the new code, with golangci-lint
	@git cat-file -e $(LINT_SINCE) || { echo "Finding the new lines needs the history. Run: git fetch --unshallow" >&2; exit 1; }
	@set -e; linter=$(GOLANGCI_LINT); "$$linter" run --new-from-rev $(LINT_SINCE) ./...

# Known vulnerabilities in the code that the program calls. It needs the internet.
govulncheck: ## look for known vulnerabilities; needs the internet
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/suffrage

# Each fuzz target for so many inputs. A number, not a time: where a time ends
# while an input runs, Go 1.26 now and then calls that a failure, "context
# deadline exceeded" with no input to show for it (go.dev/issue/75804). Each
# package is built once, which takes longer than some thousand inputs.
FUZZ ?= 50000
fuzz: ## run every fuzz target
	@set -e; new=$$(go env GOCACHE)/fuzz; built=$$(mktemp); trap 'rm -f "$$built"' EXIT; last=; \
	grep -rHo --include='*_test.go' '^func Fuzz[A-Za-z0-9]*' . | sed 's|/[^/]*:func | |' | sort | while read -r dir name; do \
	  echo "== $$dir $$name"; \
	  if [ "$$dir" != "$$last" ]; then go test -c -fuzz . -o "$$built" $$dir; last=$$dir; fi; \
	  (cd $$dir && "$$built" -test.run '^$$' -test.fuzz "^$$name\$$" -test.fuzztime $(FUZZ)x -test.fuzzminimizetime 10x \
	    -test.fuzzcachedir "$$new/suffrage/$$dir"); \
	done

# The model cluster: SEEDS runs in which things go wrong, from SEED on, and every pair of
# faults of a swap and of each way back. A seed that fails prints how to run it
# again.
SEEDS ?= 10000
sim: export SUFFRAGE_FIRST_SEED = $(SEED)
sim: ## simulate clusters with random faults
	SUFFRAGE_SEEDS=$(SEEDS) go test -count=1 -timeout 60m -v -run 'TestSimulation|TestEvery' ./membership/memtest
	SUFFRAGE_SEEDS=$(SEEDS) go test -count=1 -timeout 60m -v -run 'TestLeader|TestSlowLeader' ./membership
	go test -count=1 -timeout 60m -v -run TestModel ./internal/service/virtualip/hold -model.first=$(SEED) -model.seeds=$(SEEDS)

# The product broken by hand in one place each: the model has to find every one.
# SHARE=2/15 runs every 15th mutant, from number 2 on. REWRITE=1 stores the test and the seed that kill each.
SHARE ?= 0/1
mutants: ## break the code on purpose, to test the tests
	SUFFRAGE_MUTANTS=$(SHARE) go test -count=1 -timeout 60m -v -run TestMutants ./membership/memtest $(if $(REWRITE),-rewrite)

# Figures for docs/7-background/performance.md.
bench: bench-backups ## run the benchmarks
	go test -run '^$$' -bench . -benchmem ./fitness ./membership ./membership/control ./internal/show/report ./internal/service/agent ./internal/service/endpoint ./internal/host/journal ./cmd/suffrage

# It needs 2 GB in TMPDIR. SNAPSHOTS=DIR keeps the generated snapshots there for the next run.
bench-backups: build ## compare a restore with etcdutl's, and measure a bundle
	go test -run '^$$' -bench . -benchtime 9x ./mesh-tests/backupcost -program $(CURDIR)/$(BIN) -keep '$(abspath $(SNAPSHOTS))'

### Installing, releasing and cleaning up

# Installs on this machine what the packages install, below /usr/local. PREFIX and DESTDIR
# are as usual, but the services run only from /usr and /usr/local.
PREFIX  ?= /usr/local
DESTDIR ?=
install: build ## install on this machine, below PREFIX
	PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' deploy/package/install.sh $(BIN)

# Packages of the commit that is checked out, in bin/release: deploy/package/main.go.
ARCH ?= amd64,arm64
release: ## write the packages and images to bin/release
	go run -C deploy/package . -out $(CURDIR)/bin/release -arch $(ARCH)

# For commands outside this file that should share its builds.
goflags: ## print the GOFLAGS that share this file's builds
	@echo "$$GOFLAGS"

clean: ## remove bin
	rm -rf bin

include mesh-tests/labs.mk
