# The commands of this project. `make help` lists them.

GO        ?= go
DURATION  ?= 60s
# The certified module of Go's cryptography (FIPS 140-3); GOFIPS140=off links the current one.
GOFIPS140 ?= v1.0.0
export GOFIPS140
# With -trimpath, all targets, the builds that tests start, and all checkouts share one build cache.
export GOFLAGS := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS)) -trimpath

ROOT    := github.com/trentkms/trent
# Empty in a checkout without tags: the program then takes internal/server/node/VERSION.
VERSION := $(shell git describe --tags --dirty 2>/dev/null)
LDFLAGS := -X $(ROOT)/internal/server/node.Version=$(VERSION)
PACKAGES := ./...

.PHONY: package alerts kubernetes clients chart guides debian help build run cluster test check fmt vet staticcheck web web-modules race integration fuzz restore-drill backup-drill verify-drill region-drill bench bench-programs figures profile chaos chaos-planted planted simulate mutants tools clean

help: ## list the commands
	@sed -nE 's/^([a-z-]+):.*## (.*)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

build: ## build bin/trent
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/trent ./cmd/trent

run: build ## build and run trent dev on 127.0.0.1:7600
	./bin/trent dev

cluster: build ## run a region of three processes behind HAProxy, until Ctrl-C
	@.ci/cluster

tools: ## install what the tests need (SoftHSM2, HAProxy, the AWS CLI)
	@.ci/tools

# Compiling takes longer than testing. So the tests, the programs that they build and the linters share
# one set of flags, and with it the build cache: no debug information, published RSA keys, a cheap PIN.
TEST_FLAGS = -gcflags=all=-dwarf=false -tags=trent_published_rsa,trent_cheap_pin
.PHONY: quick system
quick test race integration vet staticcheck lint apidiff: export GOFLAGS := $(GOFLAGS) $(TEST_FLAGS)
# make check vets. Many tests wait for elections and timeouts, so more run at a time than there are processors.
TEST = $(GO) test -vet=off -timeout 20m -parallel 4
# Whatever is not below integration/ runs in make test, and again in make race.
UNIT = $$($(GO) list ./... | grep -v '^$(ROOT)/integration')

quick: ## test the changed packages without processes, real clocks and the race detector; IN names others
	@GO=$(GO) BASE=$(BASE) .ci/quick $(IN)

test: tools ## test every package outside integration/
	@echo "testing every package outside integration/"
	@$(TEST) -p 4 $(UNIT)
	@cd deploy/package && $(TEST) .

# Nodes that elect leaders fail beside too much other work. So the two parts run one after the other,
# and only the compiler, at the lowest priority, takes the time that the first part leaves.
system: tools ## test with real processes, clients and earlier releases, then with the race detector
	@nice -n 19 $(GO) list $(TEST_FLAGS) -race -test -export $(UNIT) >/dev/null & \
		$(MAKE) --no-print-directory integration; integration=$$?; \
		wait; \
		$(MAKE) --no-print-directory race && exit $$integration

# TestBuild makes the other programs that the tests run, so that no compiler disturbs them.
integration: ## the first part of make system
	$(GO) build $(if $(TRENT_TEST_RACE),-race) -ldflags '-s -w' -o bin/test/trent ./cmd/trent
	$(TEST) -count=1 -run '^TestBuild$$' ./integration/trenttest ./integration/chaos
	TRENT_TEST_BINARY=$${TRENT_TEST_BINARY:-$(CURDIR)/bin/test/trent} $(TEST) -count=1 -p 3 ./integration/...

# -short leaves out long computations, in which the race detector has nothing to find.
race: ## the second part of make system
	@echo "testing every package outside integration/ with the race detector"
	@GORACE=atexit_sleep_ms=0 $(TEST) -p 3 -race -short $(UNIT)

check: fmt vet staticcheck lint apidiff web ## format, vet, linters, exported names; types, ESLint and Prettier for the console

fmt:
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "gofmt would change:"; echo "$$out"; exit 1; }

vet:
	$(GO) vet $(PACKAGES)

staticcheck:
	$(GO) tool staticcheck $(PACKAGES)

# The commit of the last release.
RELEASED = 211600be

.PHONY: style lint apidiff vuln
style: ## check new and changed Go code for packed statements and long comments, in seconds
	@$(GO) run ./integration/style $$(sed -n 's/^ *new-from-rev: //p' .golangci.yml)

lint: style
	@.ci/tools lint
	bin/lint/golangci-lint run $(PACKAGES)
	bin/lint/actionlint

apidiff:
	@.ci/tools lint
	.ci/apidiff $(RELEASED)

vuln: ## look for known vulnerabilities in what the program calls (asks vuln.go.dev)
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./cmd/trent

# The console's modules. The tools that check them are in api/console/package.json; the console itself needs neither Node nor a build.
web: web-modules
	@cd api/console && npm run --silent check

web-modules: tools
	@cd api/console && { cmp -s package-lock.json node_modules/.installed || { npm ci --no-audit --no-fund --loglevel=error && cp package-lock.json node_modules/.installed; }; }

fuzz: ## run every fuzz target for DURATION
	@.ci/fuzz $(DURATION)

.PHONY: analysis access-scale console-scale
analysis: ## compare the access analysis with the policy engine on a million generated cases; COUNT sets another number
	TRENT_ANALYSIS_CASES=$(or $(COUNT),1000000) $(GO) test -count=1 -timeout 60m -run '^TestAnalysisIsExact$$' -v ./region/policy

console-scale: ## time the console's overview of an account with COUNT keys
	TRENT_SCALE_KEYS=$(or $(COUNT),100000) $(GO) test -count=1 -timeout 60m -run '^TestOverviewAtScale$$' -v ./integration/console

access-scale: ## time the access analysis with 6,000 principals, and the inventory with COUNT keys
	TRENT_SCALE_KEYS=$(or $(COUNT),100000) $(GO) test -count=1 -timeout 60m -run '^TestAtScale$$' -v ./internal/cli/accesscmd

restore-drill: ## lose a region and restore it from a snapshot; TRENT_DRILL_KEYS sets the number of keys
	TRENT_DRILL_KEYS=$${TRENT_DRILL_KEYS:-200} $(GO) test -count=1 -timeout 60m -run '^TestRestoreDrill$$' -v ./integration/cluster

backup-drill: ## lose a region under load and restore it from Ceph and from SeaweedFS, or ONLY one; TRENT_DRILL_KEYS adds keys, TRENT_DRILL_LOAD sets the time
	@.ci/tools clients
	TRENT_CLIENTS=$(CURDIR)/bin/clients TRENT_DRILL_LOAD=$${TRENT_DRILL_LOAD:-90s} $(GO) test -count=1 -timeout 60m -run '^TestBackupServers$$/$(ONLY)' -v ./integration/cluster

verify-drill: ## print the time and memory of a backup's verification and restore; TRENT_DRILL_KEYS sets the number of keys
	TRENT_DRILL_KEYS=$${TRENT_DRILL_KEYS:-2000} $(GO) test -exec 'env GODEBUG=gcstoptheworld=1' -count=1 -timeout 60m -run '^TestVerificationCost$$' -v ./internal/cli/operatorcmd

region-drill: ## lose, restore, forget and separate regions in any order, with the manual's commands; TRENT_WALK_SEEDS sets the number of walks, TRENT_WALK_FIRST the first seed
	TRENT_WALK_SEEDS=$${TRENT_WALK_SEEDS:-20} $(GO) test -count=1 -timeout 60m -run '^TestProceduresInAnyOrder$$' -v ./integration/cluster

.PHONY: noisy
noisy: build ## flood NODES nodes of 1 GiB from one account for DURATION, and show what a second account notices (docs/reference/limits.md)
	TRENT_TEST_BINARY=$(CURDIR)/bin/trent $(GO) test -count=1 -timeout 0 -run '^TestNoisyNeighbour$$' -v ./integration/cluster \
		-noisy.duration $(DURATION) -noisy.nodes $(or $(NODES),3)

bench: build ## run the benchmarks; DURATION limits each measurement
	$(GO) run ./integration/bench -duration $(DURATION)

# Variables of bench-programs and figures: EARLIER, the commit to compare with (release 0.2.0); BENCH, more flags.
EARLIER ?= 6738eda
bin/bench/trent-$(EARLIER):
	rm -rf $@.src && mkdir -p $@.src && git archive $(EARLIER) | tar -xC $@.src
	cd $@.src && $(GO) build -trimpath -buildvcs=false -pgo cmd/trent/release.pgo -o $(CURDIR)/$@ ./cmd/trent
	rm -rf $@.src

bench-programs: bin/bench/trent-$(EARLIER) ## build Trent, the benchmark and an earlier Trent like releases, into bin/bench
	$(GO) build -trimpath -pgo cmd/trent/release.pgo -o bin/bench ./cmd/trent ./integration/bench

# The servers inherit the environment, and the figures are those of the default collector.
FIGURES = env -u GOGC -u GOMEMLIMIT bin/bench/bench -trent bin/bench/trent -keep bin/bench/regions -duration $(DURATION)
figures: ## measure the programs of bench-programs for docs/reference/performance.md
	$(FIGURES) -parts fleet -fleet-to 20000 -ops embedded -before bin/bench/trent-$(EARLIER) $(BENCH)
	$(FIGURES) -parts nodes,accounts,schedule $(BENCH)

profile: ## record where requests spend their time, for the compiler of releases (cmd/trent/release.pgo)
	rm -rf bin/profile && mkdir -p bin/profile
	cd bin/profile && $(GO) run ../../integration/bench -parts fleet -fleet-from 2000 -fleet-to 20000 -vault "" -rounds 1 -duration $(DURATION) -cpuprofile trent
	$(GO) tool pprof -proto bin/profile/*-trent > cmd/trent/release.pgo

# ip and iptables are in directories that are not in every user's PATH.
chaos chaos-planted: export PATH := $(PATH):/usr/sbin:/sbin
# Variables of chaos: DURATION of the traffic, SEED (drawn if empty), NODES, REGIONS, FAULTS and WORKLOADS (lists, or all), HSM (embedded, softhsm), ROUNDS.
CHAOS = $(GO) run ./integration/chaos
chaos: tools ## break a cluster in every possible way and check what its clients saw (docs/internals/chaos.md)
	$(CHAOS) run -duration $(if $(filter command line environment,$(origin DURATION)),$(DURATION),10m) -seed $(or $(SEED),0) -nodes $(or $(NODES),3) \
		-regions $(or $(REGIONS),1) -faults $(or $(FAULTS),all) -workloads $(or $(WORKLOADS),all) -hsm $(or $(HSM),embedded) -rounds $(or $(ROUNDS),500)

chaos-planted: tools ## show that the harness finds every planted fault; ONLY names some
	$(CHAOS) planted -seed $(or $(SEED),1) $(ONLY)

planted: ## show that the tests of package cluster and the simulator find their planted faults
	$(GO) test -count=1 -timeout 30m -v ./integration/planted/overlay -rebuild
	$(GO) run ./integration/planted/plant bin/planted
	$(GO) test -overlay bin/planted/overlay.json -count=1 -timeout 30m -run '^TestPlanted$$' -v ./integration/simulate

simulate: ## simulate years of regions in virtual time, with new seeds for DURATION; SEED repeats one (docs/internals/chaos.md)
	$(GO) test -count=1 -timeout 0 -run '^TestLives$$' -v ./integration/simulate -simulate.shorten $(if $(SEED),-simulate.seed $(SEED),-simulate.duration $(DURATION))

CHANGED = api,region,cluster,fsm,hsm
mutants: ## make COUNT small changes to the program, one at a time, and list those that no test notices; SEED repeats a draw, DRAWS makes several, IN names the folders
	$(GO) run ./integration/mutants -seed $(or $(SEED),0) -draws $(or $(DRAWS),1) -count $(or $(COUNT),50) -in $(or $(IN),$(CHANGED))

package: ## build the files of a release in dist/; KEY names the OpenPGP key that signs them, ONLY selects platforms (linux/amd64,…)
	@.ci/tools package
	cd deploy/package && $(GO) run . -source ../.. -out ../../dist -key '$(KEY)' -only '$(ONLY)'

guides: ## follow the install guides to three nodes and a second region, with real processes
	@.ci/tools
	TRENT_GUIDES=1 $(GO) test -count=1 -v -run '^TestGuide' ./integration/deploy

# TRENT_DEBIAN names a directory that debootstrap has filled. The tests then use copies of it.
debian: ## install, upgrade and remove the package in a separate Debian system (needs root)
	@.ci/tools debian
	$(MAKE) package ONLY=linux/amd64/cgo
	TRENT_PACKAGES=$(CURDIR)/dist $(GO) test -count=1 -timeout 30m -v -run '^TestDebian' ./integration/deploy

alerts: ## test the alert rules with promtool, also against scrapes of real nodes
	@.ci/tools alerts
	cd deploy/prometheus && promtool check rules alerts.yml && promtool test rules alerts_test.yml
	TRENT_PROMTOOL=promtool $(GO) test -count=1 -v -run '^TestAlerts' ./integration/simulate ./internal/server/node

kubernetes: ## run a real Kubernetes API server with the plugin; the first build takes ten minutes
	@.ci/tools kubernetes
	cd integration/kubernetes/apiserver && GOFIPS140=off $(GO) build -trimpath -ldflags '-s -w' -o ../../../bin/test/kube-apiserver .
	TRENT_KUBE_APISERVER=$(CURDIR)/bin/test/kube-apiserver $(GO) test -count=1 -timeout 15m -run '^TestAPIServer$$' -v ./integration/kubernetes

# The programs are built in bin/clients. ONLY selects sections of docs/guides/clients.md, as a pattern for 'go test -run'.
clients: tools ## run SOPS, Tink, SDKs and other clients against a node, as docs/guides/clients.md describes
	@.ci/tools clients
	cd integration/clients/programs && $(GO) mod download # the recipes run without a network
	cd integration/clients/programs && GOFIPS140=off GOBIN=$(CURDIR)/bin/clients $(GO) install tool
	cd integration/clients/programs && npm ci --no-audit --no-fund --loglevel=error
	TRENT_CLIENTS=$(CURDIR)/bin/clients $(GO) test -count=1 -timeout 30m -v -run '^TestClients$$/$(ONLY)' ./integration
	$(if $(ONLY),,TRENT_CLIENTS=$(CURDIR)/bin/clients $(GO) test -count=1 -timeout 30m -v -run '^Test(BackupServers|Ceph|MariaDB|AgainstVault|LoginsAgainstVault|CopyFromVault|CopyTransitFromVault|CopyTransitToSoftHSM|CephFromVault|RecipeFromVault|RecipeFromAWS|ExportFromOldPyKMIP|OASIS)$$' ./integration/cluster ./internal/protocol/vault ./internal/protocol/kmip)

chart: export PATH := $(PATH):$(CURDIR)/bin/test
chart: ## check and render the chart with Helm: the installed one, or one built from its module, which takes minutes
	command -v helm || { cd integration/deploy/helm && GOFIPS140=off GOBIN=$(CURDIR)/bin/test $(GO) install tool; }
	$(GO) test -count=1 -v -run '^TestChart' ./integration/deploy

clean: ## remove everything that was built
	rm -rf bin dist
