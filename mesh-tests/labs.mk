# The targets of the labs. README.md in this folder says what each needs.
# The Makefile includes this file, so run make in the top folder.

.PHONY: check release-check lab kills fleet traces compat observe-test systemd life package-test ansible-test k3s-ansible-test
.PHONY: prometheus page-test mesh tailscale-test kube-test k3s-test upgrade-test bench-limits bench-swap bench-writes bench-defrag
.PHONY: bench-lead kernel-test affected

# $(call labelled,HostsUnits) names the tests whose first line is part.In(part.HostsUnits): mesh-tests/part.
labelled = $(or $(shell grep -rh -B1 --include='*_test.go' --exclude-dir=bin -E '^[[:space:]]part\.In.*part\.$(1)\b' . | \
  sed -nE 's/^func (Test[[:alnum:]_]*).*/\1/p' | sort -u),$(error No test has the label $(1). mesh-tests/part/part.go lists the labels))

# These select tests: LABEL=HostsUnits by their label, TESTS='TestA TestB' by whole names, RUN as go test -run.
# EXCEPT_LABEL and EXCEPT='TestA TestB' leave tests out of make fleet, and out of make k3s-test on the double.
ifdef LABEL
TESTS := $(call labelled,$(LABEL))
endif
ifdef EXCEPT_LABEL
EXCEPT := $(call labelled,$(EXCEPT_LABEL))
endif
whole_names = ^($(subst $(space),|,$(strip $(1))))$$
with_label  = $(call whole_names,$(call labelled,$(1)))
RUN ?= $(if $(TESTS),$(call whole_names,$(TESTS)),.)
only = '$(if $(filter .,$(RUN)),$(1),$(RUN))'

# The tests outside the gate, in parts. .ci/check explains MINUTES, PART and K3S_BIN.
check: ## run parts (MINUTES=, PART=), or list those due (SINCE=)
	@.ci/check

# The parts to run after a change: to the files that differ from the branch BASE, or to FILES. It needs no root.
BASE ?= main
affected: ## name the parts to run for your changes (BASE=, FILES=)
	@set -e; files='$(FILES)'; \
	[ -n "$$files" ] || files=$$(git diff --name-only --no-renames --merge-base '$(BASE)' -- && git ls-files --others --exclude-standard); \
	go run ./mesh-tests/ci affected $$files

# The gate and all parts on one commit. It takes hours. A second run leaves out the parts that have passed on that commit.
release-check: ## run the gate and all parts on one commit; takes hours
	@test -x '$(K3S_BIN)' || { echo "It needs a real K3s. Run: make release-check K3S_BIN=/usr/local/bin/k3s" >&2; exit 1; }
	@test -z "$$(git status --porcelain)" || \
	  { echo "It checks a commit, and this tree has changes. Commit them, or run: git stash -u" >&2; exit 1; }
	bash .ci/run
	PART=all .ci/check

# The lab program has scripted samples, and a clock that can be moved. The clock takes some
# minutes to compile, once. CLOCK= leaves it out, and the tests that need it.
LAB   := $(CURDIR)/bin/suffrage-lab
CLOCK ?= $(LAB)
lab: ## compile the program with scripted samples for the labs
	mesh-tests/lab.sh $(if $(CLOCK),,--no-clock)

# Tests with scripted samples run side by side while the cores have time left, and at most PARALLEL of them.
PARALLEL ?= $(shell expr 1 + $$(getconf _NPROCESSORS_ONLN))
BESIDE    = -parallel $(PARALLEL)

# Some tests of make fleet and make systemd need programs that take minutes to fetch. EXTRAS= leaves these out, and
# such tests then skip. $(call extra,COMMAND) is the output of a command that fetches one.
EXTRAS ?= yes
extra   = $(if $(EXTRAS),$$($(1)))

# Restores, moves and the CA's commands, killed at every step. It needs root.
kills: ## kill root commands at every step
	go test -count=1 -parallel 4 -timeout 30m -v -run '$(RUN)' ./mesh-tests/kills

# The tests with real fleets that take minutes: trouble of every kind, a host that is
# lost for good, a swap whose controller is killed at every step, and what the pages
# show, typed. Ansible is fetched where there is none.
fleet: lab ## test fleets on loopback, and the commands of the docs
	@set -e; ansible=$(call extra,mesh-tests/tools/conda.sh ansible ansible-playbook ansible-core); \
	SUFFRAGE_ANSIBLE=$${ansible:+$$ansible/ansible-playbook} SUFFRAGE_FLEET=1 SUFFRAGE_LAB_BIN=$(LAB) \
	  go test -count=1 -p 1 -timeout 60m $(BESIDE) -v -skip '$(call whole_names,$(LINT_TESTS:%=Test%) $(EXCEPT))' \
	  -run $(call only,TestFleet|TestSwap|TestDocs|TestLeadCost|TestAsShown|TestUnmoved) ./mesh-tests/loopback ./cmd/suffrage
	@set -e; s3=$(call extra,mesh-tests/tools/conda.sh seaweedfs weed seaweedfs); \
	SUFFRAGE_WEED=$${s3:+$$s3/weed} go test -count=1 -v -run $(call only,TestS3Server) ./internal/service/backup

# Series of real links and disks, replayed through the rules for simulated days:
# mesh-tests/traces/README.md. Without TRACES=DIR the series are generated.
traces: SEEDS = 1
traces: ## replay series of links and disks through the rules
	@go run ./mesh-tests/traces -traces '$(TRACES)' -seeds $(SEEDS) -only '$(ONLY)' $(DAYS:%=-days %) \
	  $(DRAW:%=-random %) $(ROUND:%=-round %) $(if $(V),-v) $(FLEETS)

# suffrage observe against real etcd 3.4 to 3.7: mesh-tests/README.md.
compat: build ## test against etcd 3.4 to 3.7
	@set -e; e34=$$(mesh-tests/tools/etcd.sh 34); e35=$$(mesh-tests/tools/etcd.sh 35); e36=$$(mesh-tests/tools/etcd.sh 36); e37=$$(mesh-tests/tools/etcd.sh 37); \
	SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_ETCD_34=$$e34 SUFFRAGE_ETCD_35=$$e35 SUFFRAGE_ETCD_36=$$e36 SUFFRAGE_ETCD_37=$$e37 \
	  $(GOTEST) -count=1 -timeout 25m -v -run '$(RUN)' ./mesh-tests/compat

# The answer of suffrage observe --k3s for each cause of trouble: mesh-tests/README.md. It needs root.
observe-test: build ## test that suffrage observe names each cause
	@set -e; etcd=$$(mesh-tests/tools/etcd.sh 36); \
	SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_ETCD_36=$$etcd \
	  go test -count=1 -timeout 30m -v -run '$(RUN)' ./mesh-tests/observe $(if $(REWRITE),-rewrite)

# Booted hosts, each with systemd as its first process: mesh-tests/README.md. It
# needs root, and installs with apt what is missing. SUITE=bookworm is Debian 12.
systemd: build lab ## test the fence and the units on booted hosts
	@set -e; root=$$(mesh-tests/tools/root.sh); kubernetes=$(call extra,mesh-tests/tools/kube.sh); docker=$(call extra,mesh-tests/tools/docker.sh); \
	firewall=$(call extra,mesh-tests/tools/firewall.sh); s3=$(call extra,mesh-tests/tools/conda.sh seaweedfs weed seaweedfs); \
	ansible=$(call extra,mesh-tests/tools/conda.sh ansible-lint ansible-playbook ansible-lint); \
	SUFFRAGE_ROOT=$$root SUFFRAGE_DOCKER_ROOT=$$docker SUFFRAGE_FIREWALL_ROOT=$$firewall SUFFRAGE_WEED=$${s3:+$$s3/weed} \
	  SUFFRAGE_ANSIBLE_PLAYBOOK=$${ansible:+$$ansible/ansible-playbook} \
	  SUFFRAGE_KUBE_APISERVER=$${kubernetes:+$$kubernetes/kube-apiserver} SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_LAB_BIN=$(LAB) \
	  SUFFRAGE_CLOCK_BIN=$(CLOCK) go test -count=1 -timeout 120m $(BESIDE) -v -run '$(RUN)' ./mesh-tests/systemd

# One host in QEMU with Debian's kernel, beside booted hosts: mesh-tests/README.md. It needs root and amd64, but no KVM,
# and installs with apt what is missing. CAPTURE=1 rewrites the kernel's files that quick tests replay.
kernel-test: build lab ## test the probes in a VM with a kernel of its own
	@set -e; root=$$(mesh-tests/tools/root.sh); kernel=$$(mesh-tests/tools/kernel.sh); kubernetes=$$(mesh-tests/tools/kube.sh); \
	SUFFRAGE_ROOT=$$root SUFFRAGE_KERNEL_ROOT=$$kernel SUFFRAGE_CAPTURE=$(CAPTURE) SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver \
	  SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_LAB_BIN=$(LAB) go test -count=1 -timeout 180m -v -run $(call only,^TestKernel) ./mesh-tests/systemd

# Random lives of a fleet on booted hosts, judged after each step: mesh-tests/life/README.md.
# PLAN=FILE runs stored plans instead. RELEASE=b39428a9 runs the last release in place of this
# tree. SETUPS=etcd,k3s draws only these set-ups. The drawn fleets fit a machine with CORES
# cores. It needs root. The test builds Docker's root or a release only if a plan needs it.
SEED  ?= 1
LIVES ?= 1
STEPS ?= 10
CORES ?= $(shell nproc)
# A drawn fleet looks idle while it boots, and later takes up to four cores. So does a real K3s. Other kept plans
# take one.
life: CORES_EACH = $(if $(K3S_BIN),4,$(if $(PLAN),1,4))
life: PARALLEL = $(shell n=$$(($$(nproc) / $(CORES_EACH))); echo $$((n < 1 ? 1 : n)))
life: lab ## run random lives of a fleet on booted hosts
	@set -e; root=$$(mesh-tests/tools/$(if $(K3S_BIN),pods,root).sh); $(if $(RELEASE),released=$$(mesh-tests/released.sh $(RELEASE));) \
	SUFFRAGE_ROOT=$$root K3S_BIN='$(K3S_BIN)' SUFFRAGE_BIN=$(LAB) SUFFRAGE_LAB_BIN=$(LAB) SUFFRAGE_CLOCK_BIN=$(CLOCK) \
	  K3S_INSTALLER='$(abspath $(K3S_INSTALLER))' SUFFRAGE_LIFE_RELEASE='$(RELEASE)' SUFFRAGE_LIFE_LAST_RELEASE=$(LAST_RELEASE) \
	  SUFFRAGE_LIFE_PROGRAM=$(if $(RELEASE),$$released/suffrage,$(LAB)) SUFFRAGE_LIFE_TREE=$(if $(RELEASE),$$released/tree,$(CURDIR)) \
	  SUFFRAGE_LIFE_SEED='$(SEED)' SUFFRAGE_LIFE_LIVES='$(LIVES)' SUFFRAGE_LIFE_STEPS='$(STEPS)' SUFFRAGE_LIFE_SETUPS='$(SETUPS)' \
	  SUFFRAGE_LIFE_CORES='$(CORES)' SUFFRAGE_LIFE_PLANS='$(abspath $(foreach plan,$(PLAN),$(or $(wildcard $(plan)),$(plan))))' \
	  go test -count=1 -timeout 0 $(BESIDE) -v -run '^TestLife$$' ./mesh-tests/systemd

# What `make release` and `make install` make: it is the same when it is made again, and it
# installs and goes on Debian 12 and 13: mesh-tests/README.md. It needs root, and installs
# with apt what is missing.
package-test: build release ## install and remove the packages on booted hosts
	@set -e; released=$$(mesh-tests/released.sh $(firstword $(ALL_RELEASES))); \
	command -v rpmlint >/dev/null || mesh-tests/tools/apt.sh rpm rpmlint; \
	export SUFFRAGE_PACKAGES=$(CURDIR)/bin/release SUFFRAGE_RELEASED=$$released SUFFRAGE_BIN=$(CURDIR)/$(BIN); \
	go test -count=1 -timeout 20m -v -run '$(RUN)' ./mesh-tests/package; \
	for suite in bookworm trixie; do \
	  root=$$(SUITE=$$suite mesh-tests/tools/root.sh); \
	  SUFFRAGE_ROOT=$$root go test -count=1 -timeout 20m -v -run $(call only,$(call with_label,Package)) ./mesh-tests/systemd; \
	done

# The role in deploy/ansible on booted hosts, live-roles, and ansible-lint. It needs what package-test and
# kube-test need. Ansible is fetched where there is none.
ansible-test: build lab release ## test the Ansible role on booted hosts
	@set -e; ansible=$$(mesh-tests/tools/conda.sh ansible-lint ansible-lint ansible-lint); kubernetes=$$(mesh-tests/tools/kube.sh); \
	root=$$(mesh-tests/tools/root-with.sh python "python3 python3-apt"); \
	SUFFRAGE_ANSIBLE_DIR=$$ansible SUFFRAGE_PACKAGES=$(CURDIR)/bin/release SUFFRAGE_ROOT=$$root SUFFRAGE_BIN=$(CURDIR)/$(BIN) \
	  SUFFRAGE_LAB_BIN=$(LAB) SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver \
	  go test -count=1 -p 1 -timeout 20m -v -run $(call only,$(call with_label,Ansible)) ./mesh-tests/liveroles ./mesh-tests/systemd

# The real k3s-ansible after a swap. It needs K3S_BIN, K3S_ANSIBLE and K3S_INSTALLER: mesh-tests/README.md.
k3s-ansible-test: build lab ## run the real k3s-ansible after a swap
	@set -e; ansible=$$(CONDA_ONLY=1 mesh-tests/tools/conda.sh ansible-full ansible-playbook ansible netaddr); \
	kubernetes=$$(mesh-tests/tools/kube.sh); root=$$(mesh-tests/tools/pods.sh k3s-ansible "procps python3 python3-apt"); \
	SUFFRAGE_ANSIBLE_DIR=$$ansible SUFFRAGE_ROOT=$$root SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_LAB_BIN=$(LAB) \
	  SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver \
	  go test -count=1 -timeout 60m -v -run '$(call with_label,RealK3sAnsible)' ./mesh-tests/systemd

# The dashboards and the alert rules, in a real Prometheus that scrapes the demo's
# fleet: mesh-tests/README.md. Debian's package is fetched where there is none. A host
# whose clock is off needs a program of its own, some minutes once. It also needs what kube-test needs.
# Grafana's library comes from npm, and Node.js from conda-forge where there is none.
prometheus: build ## test the dashboards and alerts in Prometheus
	go run -C mesh-tests/tools/operator . > bin/operator-crds.yaml
	@set -e; folder=$$(mesh-tests/tools/prometheus.sh); clock=$$(mesh-tests/lab.sh); kubernetes=$$(mesh-tests/tools/kube.sh); \
	discovering=$$(CONDA_ONLY=1 mesh-tests/tools/conda.sh prometheus-conda prometheus prometheus); \
	export SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver SUFFRAGE_KUBECTL=$$kubernetes/kubectl; \
	node=$$(mesh-tests/tools/conda.sh nodejs npm nodejs); PATH=$$PATH:$$node; grafana=$$(mesh-tests/tools/grafana.sh); export SUFFRAGE_GRAFANA=$$grafana; \
	export SUFFRAGE_KUBE_PROMETHEUS=$$discovering SUFFRAGE_OPERATOR_CRDS=$(CURDIR)/bin/operator-crds.yaml; \
	SUFFRAGE_PROMETHEUS=$$folder SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_CLOCK_BIN=$$clock go test -count=1 -timeout 40m -v -run '$(RUN)' ./mesh-tests/prometheus

# The page in a real Chromium, of fleets that are made up and of the demo's:
# mesh-tests/README.md. Debian's package is installed where there is none.
page-test: build ## test the web UI in Chromium
	@set -e; chromium=$$(mesh-tests/tools/chromium.sh); \
	SUFFRAGE_CHROMIUM=$$chromium SUFFRAGE_BIN=$(CURDIR)/$(BIN) go test -count=1 -timeout 15m -v -run '$(RUN)' ./mesh-tests/page

# Hosts with networks and disks of their own, and what is done to them:
# mesh-tests/README.md. It needs root. What came of each run is added to
# bin/mesh-runs.jsonl. Without a Kubernetes API server, its test is skipped.
# TestLaptops replays the series in TRACES=DIR, or generated ones.
mesh: build lab ## test with slow links, slow disks and power cuts
	kubernetes=$$(mesh-tests/tools/kube.sh) && export SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver; \
	SUFFRAGE_PATRONI=$$(mesh-tests/tools/patroni.sh) SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_LAB_BIN=$(LAB) SUFFRAGE_CLOCK_BIN=$(CLOCK) \
	  SUFFRAGE_MESH_RUNS=$(CURDIR)/bin/mesh-runs.jsonl SUFFRAGE_TRACES='$(abspath $(TRACES))' \
	  go test -count=1 -timeout 60m $(BESIDE) -v -run '$(RUN)' ./mesh-tests/scenarios

# What agents say of the paths of a real Tailscale: mesh-tests/README.md. It needs
# root; tailscaled is built first where it is not yet, some minutes on two cores.
tailscale-test: build ## test against a real Tailscale
	@set -e; programs=$$(mesh-tests/tools/tailscale.sh); \
	SUFFRAGE_TAILSCALE=$$programs SUFFRAGE_BIN=$(CURDIR)/$(BIN) go test -count=1 -timeout 20m -v -run '$(RUN)' ./mesh-tests/overlay

# The Lease, marks and reports in Kubernetes, against a real API server and with a
# real kubectl, which are fetched where there are none: mesh-tests/README.md.
kube-test: lab ## test against a real Kubernetes API server
	@set -e; kubernetes=$$(mesh-tests/tools/kube.sh); \
	export SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver SUFFRAGE_KUBECTL=$$kubernetes/kubectl SUFFRAGE_KUBE_SCHEDULER=$$kubernetes/kube-scheduler; \
	$(GOTEST) -count=1 -timeout 20m -parallel 3 -v -run '$(RUN)' ./lease/kubernetes ./membership/kube ./internal/base/apiserver; \
	SUFFRAGE_EVERY_VOTER=1 SUFFRAGE_LAB_BIN=$(LAB) go test -count=1 -p 1 -timeout 20m -v -run $(call only,TestKubernetes) ./internal/service/endpoint ./internal/show/view/dbview ./cmd/suffrage ./mesh-tests/loopback

# The K3s double against what K3s does, or K3S_BIN=/path/to/k3s itself:
# mesh-tests/README.md. The double needs the API server, as kube-test does. K3S_BIN
# also runs pods on booted hosts, which need what systemd needs.
k3s-test: build lab ## test against K3s's stand-in, or K3S_BIN=FILE
ifneq ($(K3S_BIN),)
	@K3S_BIN='$(K3S_BIN)' mesh-tests/real-k3s.sh '$(RUN)'
else
	@set -e; kubernetes=$$(mesh-tests/tools/kube.sh); \
	SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver SUFFRAGE_LAB_BIN=$(LAB) \
	  go test -count=1 -timeout 30m $(BESIDE) -v $(if $(EXCEPT),-skip '$(call whole_names,$(EXCEPT))') -run '$(RUN)' ./mesh-tests/k3s/...
endif

# What the last release promises still holds: mesh-tests/README.md. That release is built from git first, once.
ALL_RELEASES = $(shell awk '/^[[:alnum:]]/ { print $$1 }' mesh-tests/upgrade/releases.txt)
LAST_RELEASE = $(lastword $(ALL_RELEASES))
upgrade-test: build ## test that what the last release promises still holds
	@set -e; folder=$$(mesh-tests/released.sh $(LAST_RELEASE)); \
	SUFFRAGE_RELEASED=$$folder SUFFRAGE_BIN=$(CURDIR)/$(BIN) go test -count=1 -timeout 20m -v -run '$(RUN)' ./mesh-tests/upgrade

# What an idle fleet and an agent cost, and the commands on their largest inputs. It needs 1 GB of disk, and for the
# traffic root and nftables. With HOSTS=50 it compares that many hosts with five.
HOSTS ?= 6
bench-limits: build ## measure an idle fleet, and the largest inputs
	@set -e; etcd=$$(mesh-tests/tools/conda.sh etcd etcdctl etcd); \
	SUFFRAGE_COST_HOSTS=$(HOSTS) SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_ETCDCTL=$$etcd/etcdctl \
	  go test -count=1 -timeout 30m -v -run TestIdleFleet ./mesh-tests/cost
	SUFFRAGE_AGENT_COST=2m go test -count=1 -v -run TestAgentCost ./internal/service/agent
	SUFFRAGE_LIMITS=1 go test -count=1 -timeout 30m -v -run TestLimits ./cmd/suffrage

# What a swap costs beside the same change by bare calls, and what a client sees
# of it: two election timeouts, two sizes of the database, some minutes.
bench-swap: ## measure what a swap costs
	SUFFRAGE_BENCH_SWAP=1 go test -count=1 -timeout 40m -v -run 'TestSwapCost|TestLeadCost' ./mesh-tests/loopback

# The predicted time of a write against real etcd, with a client at each voter. It needs root, and three minutes.
bench-writes: ## compare predicted write times with real etcd
	@set -e; etcd=$$(mesh-tests/tools/etcd.sh 37); \
	SUFFRAGE_BENCH_WRITES=$$etcd go test -count=1 -timeout 30m -v -run TestWriteModel ./mesh-tests/writes

# What clients see of MOVES leader moves, beside etcdctl's, on booted hosts: a quarter of an hour. It needs root.
# K3S_BIN takes the place of K3s's stand-in. RUN=TestLeadCost/100ms selects one link.
MOVES ?= 20
bench-lead: build lab ## measure what clients see of a leader move
	@set -e; root=$$(mesh-tests/tools/root.sh); kubernetes=$$(mesh-tests/tools/kube.sh); etcd=$$(mesh-tests/tools/conda.sh etcd etcdctl etcd); \
	SUFFRAGE_ROOT=$$root SUFFRAGE_KUBE_APISERVER=$$kubernetes/kube-apiserver SUFFRAGE_ETCDCTL=$$etcd/etcdctl SUFFRAGE_BENCH_LEAD=$(MOVES) \
	  SUFFRAGE_BIN=$(CURDIR)/$(BIN) SUFFRAGE_LAB_BIN=$(LAB) go test -count=1 -timeout 60m -v -run $(call only,TestLeadCost) ./mesh-tests/systemd

# What clients see while MB megabytes are defragmented, beside etcdctl: a quarter of an hour.
# With K3S_BIN it measures K3s in place of Suffrage's own etcd, and needs root.
MB ?= 1000
bench-defrag: build ## measure what clients see of a defragmentation
	@set -e; etcd=$$(mesh-tests/tools/conda.sh etcd etcdctl etcd); \
	SUFFRAGE_ETCDCTL=$$etcd/etcdctl SUFFRAGE_BENCH_DEFRAG=$(MB) SUFFRAGE_BIN=$(CURDIR)/$(BIN) \
	  go test -count=1 -p 1 -timeout 60m -v -run TestDefragCost $(if $(K3S_BIN),./mesh-tests/k3s,./mesh-tests/loopback)
