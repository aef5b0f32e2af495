# make help lists what there is to make.
GO      ?= go
TOOLS   := bin/tools
EXAMPLE := jobs/examples/tour/tour.wasm
MANDELBROT := jobs/examples/mandelbrot
QUEENS  := jobs/examples/queens
PROTOS  := $(wildcard proto/grid/v1/*.proto)
GOFILES := $(shell git ls-files --cached --others --exclude-standard '*.go' 2>/dev/null | grep -v '\.pb\.go$$')

# The version counts the commits, so a later commit is a later version. A shallow clone or a source archive cannot count them.
COMMITS = $(shell [ -e .git ] && [ "$$(git rev-parse --is-shallow-repository)" = false ] && git rev-list --count HEAD)
VERSION ?= 0.0.$(or $(COMMITS),$(warning cannot read the full git history so the version is 0.0.0: use a full clone of your own or set VERSION)0)

export CGO_ENABLED ?= 0
# Every target, and every program that a test builds, uses -trimpath. They then share compiled packages, also between checkouts.
export GOFLAGS := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS)) -trimpath

# The compiler needs less CPU time if it collects garbage less often. The grid's programs must not inherit this setting.
build examples cross vet api: export GOGC ?= 400
$(TOOLS)/%: export GOGC ?= 400

# This recipe installs a tool of the module whose go.mod is the first prerequisite. go tool keeps the linked program in Go's
# build cache, so another checkout only copies it.
INSTALL_TOOL = @mkdir -p $(@D) && tool=$$(CGO_ENABLED=0 $(GO) -C $(<D) tool -n $(@F)) && install -m 755 "$$tool" $@

# Debian installs wasi-libc into /usr, others into a folder of its own; newer versions call it wasip1.
CLANG ?= clang
WASM_OPT ?= wasm-opt
ASYNCIFY := -O2 --asyncify --pass-arg=asyncify-imports@grid.checkpoint
WASI_SYSROOT ?= $(firstword $(patsubst %/include/wasm32-wasi,%,$(wildcard $(addsuffix /include/wasm32-wasi,\
	/usr /usr/share/wasi-sysroot /usr/local /opt/wasi-sdk/share/wasi-sysroot))) /usr)

.DELETE_ON_ERROR:
.PHONY: help build examples examples-c demo test test-root test-slow test-all monitoring page-test vendor-charts systemd packages race race-core race-office large-office pool fuzz bench microbench cross cross-main vet lint fmt proto verify api tidy days week nightly soak clean

help: ## show this
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build: ## build gridagent, gridcoordinator and gridctl into bin/
	$(GO) build -ldflags '-X idlegrid/agent/program.packageVersion=$(VERSION)' -o bin/ \
		./agent/cmd/gridagent ./coordinator/cmd/gridcoordinator ./coordinator/cmd/gridctl

examples: ## build the examples' programs to WebAssembly
	GOOS=wasip1 GOARCH=wasm $(GO) build -buildmode=c-shared -ldflags='-s -w' -o $(EXAMPLE) ./jobs/examples/tour

# No contraction: each operation is rounded by itself, so that every compiler gives the same picture. Not --strip-all:
# wasm-opt has to see which features a module uses.
CFLAGS_WASM := --target=wasm32-wasi --sysroot=$(WASI_SYSROOT) -O2 -ffp-contract=off -Wall -Wextra -Werror \
	-Wl,--strip-debug,--stack-first,-z,stack-size=1048576

examples-c: $(MANDELBROT)/mandelbrot.wasm $(QUEENS)/queens.wasm ## build the examples in C (needs clang, lld, wasi-libc, wasm-opt)

$(MANDELBROT)/mandelbrot.wasm: $(wildcard $(MANDELBROT)/*.c $(MANDELBROT)/*.h)
	$(CLANG) $(CFLAGS_WASM) -o $@ $(filter %.c,$^)

# Without wasm-opt the program does all but keep checkpoints, and is made again the next time.
$(QUEENS)/queens.wasm: $(QUEENS)/queens.c jobs/guest/grid.h
	$(CLANG) $(CFLAGS_WASM) -Ijobs/guest -o $@ $<
	@if command -v $(WASM_OPT) >/dev/null; then set -x; $(WASM_OPT) $(ASYNCIFY) $@ -o $@; else \
		echo "no $(WASM_OPT) here (Debian: apt install binaryen): $@ WILL NOT KEEP CHECKPOINTS" >&2; \
		touch -t 197001020000 $@; fi

demo: build examples ## run a real job on a throw-away grid on this machine; KEEP=1 leaves the grid running
	deploy/demo/demo.sh

.PHONY: demo-stop demo-test
demo-stop: ## stop and delete the grids that make demo KEEP=1 left running
	@deploy/demo/stop.sh

demo-test: ## test the demo and the README's first steps in a copy of this checkout (needs python3)
	deploy/test/demo.sh

# The end-to-end tests run after the others, because their real processes have deadlines. Package jobs/testenv defines the suites.
# GOGC trades memory for CPU time in the compiler and the simulations.
E2E := ./coordinator/internal/e2e
PACKAGES = $$($(GO) list ./... | grep -v /e2e$$)
# The tests of these packages build programs. go test does not know the programs' sources, so it must not cache the results.
BUILDERS := idlegrid/agent/executor idlegrid/coordinator/internal/submitter/ctl
SIMULATIONS := idlegrid/coordinator/internal/gridtest
LONG_TIMEOUT = $(if $(filter nightly,$(TEST_SUITE)),150m,60m)
ALL_TEST_PARTS := simulations packages builders e2e
TEST_PARTS = $(or $(PARTS),$(ALL_TEST_PARTS))
test: $(TOOLS)/gotestsum ## run the fast tests; PARTS selects among simulations, packages, builders and e2e
	$(if $(filter-out $(ALL_TEST_PARTS),$(TEST_PARTS)),$(error PARTS is "$(PARTS)", expected some of: $(ALL_TEST_PARTS)))
	@$(MAKE) --no-print-directory --keep-going -j2 $(addprefix test-,$(filter simulations,$(TEST_PARTS))) test-programs

# Virtual time has no deadlines, so the simulations use the CPU time that the other tests leave.
.PHONY: test-programs $(addprefix test-,$(ALL_TEST_PARTS))
test-simulations:
	@echo "testing simulations, in the background"
	@GOGC=400 nice -n 19 deploy/tools/test.sh simulations -timeout $(LONG_TIMEOUT) $(SIMULATIONS)

test-programs:
	@status=0; for part in $(filter-out simulations,$(TEST_PARTS)); do $(MAKE) test-$$part || status=1; done; exit $$status

test-packages:
	@echo "testing packages"
	@GOGC=400 deploy/tools/test.sh packages $$($(GO) list ./... | grep -v /e2e$$ | grep -vxF $(addprefix -e ,$(BUILDERS) $(SIMULATIONS)))

test-builders:
	@echo "testing the executor and gridctl's scripts"
	@GOGC=400 deploy/tools/test.sh builders -count 1 $(BUILDERS)

test-e2e:
	@echo "testing real processes"
	@deploy/tools/test.sh e2e -count 1 -timeout $(LONG_TIMEOUT) $(E2E)

test-root: $(TOOLS)/gotestsum ## as root, run the tests that the last make test skipped because they need root
	@deploy/tools/test-root.sh $(ALL_TEST_PARTS)

test-slow: ## run the fast and the slow tests, as CI does
	@TEST_SUITE=slow $(MAKE) --no-print-directory test

test-all: ## run the fast, slow and nightly tests
	@TEST_SUITE=nightly $(MAKE) --no-print-directory test

monitoring: ## check rules and alerts for Prometheus (needs promtool) and dashboards for Grafana (needs npm)
	@if command -v promtool >/dev/null; then \
		promtool check config deploy/prometheus/prometheus.yml && \
		promtool check rules --lint=all --lint-fatal deploy/prometheus/rules/*.yml && \
		GOGC=400 GOMAXPROCS=1 promtool test rules deploy/prometheus/tests/*.yml; \
	else \
		echo "NOT CHECKED: no promtool here (Debian: apt install prometheus)"; [ -z "$$CI" ]; \
	fi
	deploy/grafana/check/check.sh

.PHONY: manual
manual: ## generate the manual's tables of keys, defaults and metrics from the code
	@# Several packages write to the same page, so they run one at a time.
	UPDATE_MANUAL=1 $(GO) test -p 1 -count 1 -run '^TestManualHas' $$(git grep -l --untracked '^func TestManualHas' -- '*_test.go' | sed 's|^|./|; s|/[^/]*$$||')

# The namespaces hide this machine's host name and user from the release's programs.
.PHONY: save-release
save-release: ## save the data of the release COMMIT for the tests (Linux; needs clang, lld, wasi-libc, wasm-opt, micromamba)
	$(if $(COMMIT),,$(error name the release: make save-release COMMIT=...))
	SAVE_RELEASE=$(COMMIT) USER=$$(id -un) WASI_SYSROOT=$(WASI_SYSROOT) $(GO) test -count 1 -timeout 30m -v -run '^TestSaveRelease$$' \
		-exec 'unshare --user --map-user=54321 --map-group=54321 --keep-caps --uts' $(E2E)

.PHONY: dashboards dashboard-pictures renderer-test
dashboards: ## generate the Grafana dashboards from deploy/grafana/generate
	$(GO) run ./deploy/grafana/generate deploy/grafana/dashboards

dashboard-pictures: ## draw the dashboards and the web UI for a modelled month into bin/pictures (needs prometheus, npm, chromium)
	@mkdir -p bin/pictures
	@# With CI set, a missing tool is an error.
	@CI=true TEST_SUITE=nightly PICTURES="$(CURDIR)/bin/pictures" $(GO) test -p 1 -count 1 -run '^TestPictureOf' \
		./coordinator/internal/officemodel ./coordinator/internal/web
	@ls bin/pictures/*.png

renderer-test: ## check the types, licences and tests of the dashboards' renderer (needs npm, chromium)
	deploy/grafana/render/render.sh --check

page-test: ## test the web UI and the owner's panel in a browser (needs node, npm, chromium); PAGE_PICTURES=FOLDER keeps pictures
	PAGE_TEST=1 $(GO) test -count 1 -timeout 20m -v -run '^TestBrowser' ./coordinator/internal/e2e

.PHONY: windows-test
windows-test: ## run the Windows programs under wine (needs wine, wine64-preloader, xvfb, xdotool, binutils); SHORT=1 for the form in CI
	WINDOWS_TEST=1 $(GO) test $(if $(SHORT),-short) -count 1 -vet off -timeout 45m -v -run '^TestWindows' $(E2E)

# uPlot draws the charts of the page. Its files are in the tree as they come from npm; to renew them change the version, make
# this, and look at the charts with page-test.
UPLOT := 1.6.32
UPLOT_DIR := coordinator/internal/web/static/uplot
vendor-charts: ## fetch the library that draws the page's charts into the tree (needs npm)
	@set -e; dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; \
	(cd "$$dir" && npm pack --silent uplot@$(UPLOT) && tar xzf uplot-$(UPLOT).tgz); \
	cp "$$dir"/package/LICENSE "$$dir"/package/dist/uPlot.iife.min.js "$$dir"/package/dist/uPlot.min.css $(UPLOT_DIR)/

systemd: build examples packages-linux ## test the services and the pilot page under a real systemd (root; debootstrap, systemd-container)
	VERSION=$(VERSION) deploy/test/systemd.sh

.PHONY: sleep-test
sleep-test: build packages-linux ## test sleep and waking in a guest that really suspends (root; qemu-system-x86, mmdebstrap); KEEP=1 keeps it up
	VERSION=$(VERSION) deploy/test/sleep.sh

# The packages' tool has a module of its own: it brings a hundred others.
bin/packages/nfpm: deploy/packages/go.mod deploy/packages/go.sum
	$(INSTALL_TOOL)

ARCH ?= amd64
.PHONY: packages-linux packages-windows packages-macos packages-python msi-test acceptance-wine
packages: packages-python packages-linux packages-windows packages-macos ## build the packages for all systems into bin/packages
	@deploy/packages/warnings.sh linux-$(ARCH) windows-amd64 darwin-arm64 darwin-amd64

packages-linux packages-windows packages-macos: $(TOOLS)/govulncheck

# The choice depends on the network, so it is made once, on first use.
PACKAGES_TOOLCHAIN = $(eval PACKAGES_TOOLCHAIN := $$(shell GO='$(GO)' PACKAGES_GO='$(PACKAGES_GO)' deploy/packages/toolchain.sh))$(PACKAGES_TOOLCHAIN)
BUILD_PACKAGES = PACKAGES_GO=$(PACKAGES_TOOLCHAIN) deploy/packages/build.sh

# These tests use the Go version of the packages. All other targets use the installed Go.
nightly soak systemd sleep-test msi-test acceptance-wine: export GOTOOLCHAIN = $(PACKAGES_TOOLCHAIN)

packages-linux: bin/packages/nfpm ## build the deb and rpm packages for ARCH (amd64, arm64); SIGN_RPM_KEY signs the rpm
	$(BUILD_PACKAGES) linux $(ARCH) $(VERSION)

packages-windows: ## build the MSI and the Windows archives (needs wixl, msitools, zip); SIGN_PKCS12 and SIGN_PASSWORD_FILE sign them
	$(BUILD_PACKAGES) windows amd64 $(VERSION)

packages-macos: ## build the macOS archives
	$(BUILD_PACKAGES) darwin arm64 $(VERSION)
	$(BUILD_PACKAGES) darwin amd64 $(VERSION)

packages-python: ## build the Python wheel (needs Python 3.11 or later with pip; PYTHON selects one)
	deploy/packages/wheel.sh $(VERSION) bin/packages $(PYTHON)

msi-test: ## install, upgrade and remove the MSI under wine (needs wine, wixl, msitools, osslsigncode, Xvfb, xdotool)
	deploy/test/msi.sh
	deploy/test/msi-upgrade.sh

acceptance-wine: build ## run gridaccept under wine (needs the same, zip and micromamba)
	deploy/test/acceptance-wine.sh

# The detector cannot see into the programs that the end-to-end tests start, and has nothing to find in sequential packages.
SEQUENTIAL := /(deploy|jobs/(examples/.*|ledger|manifest|upload|yamlfile)|draft/jobfile|internal/(e2e|costs|guestfs|snapshot))$$
RACEFLAGS ?= -short
race: $(TOOLS)/gotestsum ## run the slow suite with -short and the race detector (needs a C compiler)
	@TEST_SUITE=$${TEST_SUITE:-slow} deploy/tools/race.sh $(RACEFLAGS) $$($(GO) list ./... | grep -vE '$(SEQUENTIAL)')

race-core: $(TOOLS)/gotestsum ## run the race detector on scheduling, gossip and blob transfer, as CI does
	@deploy/tools/race.sh $(RACEFLAGS) ./agent/internal/worker/... ./agent/internal/replica ./agent/peer/steward ./agent/peer/gossip ./agent/peer/blobs ./agent/peer/rpc

race-office: $(TOOLS)/gotestsum ## simulate an hour of an office with faults, with the race detector
	@TEST_SUITE=nightly CHAOS_SEED=$(FIRST) CHAOS_SEEDS=1 deploy/tools/race.sh -run '^TestChaos$$' ./coordinator/internal/gridtest

FUZZTIME ?= 10s
fuzz: ## fuzz every decoder for FUZZTIME each
	deploy/tools/fuzz.sh $(FUZZTIME)

# BENCH_IDLE is how long idle agents are watched (10m). BENCH_SCALE multiplies the sizes of the large benchmarks.
bench: ## print the figures of deploy/docs/benchmarks.md, measured on a quiet machine (over an hour; some need root, clang, Xvfb and dbus-daemon)
	WASI_SYSROOT=$(WASI_SYSROOT) $(GO) test -run '^$$' -bench Figures -benchtime 1x -timeout 0 ./coordinator/internal/e2e
	$(GO) test -run '^$$' -bench 'Figures(Stop|Foreground|Harvest)' -benchtime 1x -timeout 0 ./agent/executor
	$(GO) test -run '^$$' -bench FiguresSearch -benchtime 5x ./coordinator/internal/submitter/draft/offer
	TEST_SUITE=slow OFFICE_FIGURES=1 TMPDIR=$$(deploy/tools/scratch.sh) bash -o pipefail -c \
		"$(GO) test -run '^TestOffice' -count 1 -v -timeout 0 ./coordinator/internal/gridtest | grep -E 'figure:|FAIL|^panic|^ok'"

# The skipped benchmarks take minutes each. benchmarks.md explains how to run them.
microbench: ## run the short benchmarks of all packages, for a second each
	$(GO) test -run '^$$' -bench . -skip 'Figures|EstimateAccuracy' -benchtime 1s $(PACKAGES)

# Each platform is one more compilation of all dependencies, so CI checks one for each system.
MAIN_PLATFORMS := linux/amd64 windows/amd64 darwin/arm64
PLATFORMS := $(MAIN_PLATFORMS) linux/arm64 windows/arm64 darwin/amd64
cross: ## build for every system and processor
	@for p in $(PLATFORMS); do \
		echo "build $$p"; CGO_ENABLED=0 GOOS=$${p%/*} GOARCH=$${p#*/} $(GO) build -o /dev/null ./... || exit 1; \
	done

cross-main: ## build for the main processor of every system, as CI does
	@$(MAKE) --no-print-directory cross PLATFORMS='$(MAIN_PLATFORMS)'

vet: ## go vet for every system
	@for p in $(MAIN_PLATFORMS); do echo "vet $$p"; GOOS=$${p%/*} GOARCH=$${p#*/} $(GO) vet ./... || exit 1; done
	$(GO) vet -tags failpoints ./agent/peer/failpoint

# Pinned tools have a module of their own.
$(TOOLS)/%: deploy/tools/go.mod deploy/tools/go.sum
	$(INSTALL_TOOL)

lint: $(TOOLS)/golangci-lint $(TOOLS)/gofumpt ## run golangci-lint and gofumpt
	$(TOOLS)/golangci-lint run ./...
	@out=$$($(TOOLS)/gofumpt -l $(GOFILES)); if [ -n "$$out" ]; then echo "not formatted (make fmt):"; echo "$$out"; exit 1; fi

fmt: $(TOOLS)/gofumpt ## format the sources
	@$(TOOLS)/gofumpt -w $(GOFILES)

proto: $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc ## generate Go from the .proto files (needs protoc)
	PATH="$(CURDIR)/$(TOOLS):$$PATH" protoc -I proto --go_out=. --go_opt=module=idlegrid \
		--go-grpc_out=. --go-grpc_opt=module=idlegrid $(PROTOS)

verify: proto ## fail if generated code or go.mod is stale
	@# The version of protoc stands in a comment and differs between distributions.
	git diff --exit-code -I '^// [-	]*protoc  ' -- proto
	$(GO) mod tidy -diff

api: ## fail if the public Go API is incompatible with the last release
	deploy/api/check.sh

tidy: ## tidy all modules
	$(GO) mod tidy
	cd deploy/tools && $(GO) mod tidy
	cd deploy/packages && $(GO) mod tidy

# FIRST is the seed of the first day, and of race-office.
DAYS ?= 2
FIRST ?= 1
days: ## simulate DAYS days of a drawn office and of one with faults, in virtual time
	deploy/tools/days.sh $(FIRST) $(DAYS)

WEEKS ?= 3
SCALE ?= 20
week: ## print the waste and duration of WEEKS simulated weeks of long units; SCALE=1 does not shorten the office's times
	OFFICE_FIGURES=1 WEEK_SEEDS=$(WEEKS) WEEK_SCALE=$(SCALE) GOMAXPROCS=1 TMPDIR=$$(deploy/tools/scratch.sh) \
		$(GO) test -count 1 -v -timeout 3h -run '^TestWeek$$' $(SIMULATIONS)

# Each night simulates two days with new seeds. The last four targets have no deadlines, so they share the cores.
NIGHTLY_FUZZTIME ?= 5s
NIGHTLY_DAYS ?= 2
large-office: ## simulate a busy office of OFFICE_PCS eight-core PCs (needs 4 GiB)
	TEST_SUITE=nightly OFFICE_PCS=$(or $(OFFICE_PCS),175) GOMEMLIMIT=$(or $(GOMEMLIMIT),3500MiB) TMPDIR=$$(deploy/tools/scratch.sh) \
		$(GO) test -count 1 -v -timeout 60m -run '^TestLargeOffice$$' $(SIMULATIONS)

pool: ## take POOL_AGENTS real agents through a day of faults (root; iproute2, strace); RUN selects a part, such as OfAPool/power
	@[ "$$(id -u)" = 0 ] || { echo "make pool needs root, to create network namespaces" >&2; exit 1; }
	TEST_SUITE=nightly POOL_AGENTS=$(or $(POOL_AGENTS),50) TMPDIR=$$(deploy/tools/scratch.sh) \
		$(GO) test -count 1 -v -timeout 90m -run '^TestBadDay$(RUN)' $(E2E)

nightly: ## run what takes too long for every change
	GRID_PROGRAM_MIB=50 CHAOS_SEEDS=3 $(MAKE) test-all
	$(MAKE) large-office pool microbench cross race packages systemd sleep-test msi-test acceptance-wine windows-test PACKAGES_GO=$(PACKAGES_TOOLCHAIN)
	$(MAKE) -j2 race-office fuzz days week FUZZTIME=$(NIGHTLY_FUZZTIME) DAYS=$(NIGHTLY_DAYS) FIRST=$$(($$(date +%s) / 86400 * $(NIGHTLY_DAYS)))

# The days come last, because they take the longest. After an interruption, continue with make days FIRST=N.
soak: $(TOOLS)/gotestsum ## run the long versions of the fault tests, before a release (seven hours on two cores)
	TEST_SUITE=nightly $(MAKE) race RACEFLAGS='-timeout 2h -skip ^TestChaos$$$$'
	TEST_SUITE=nightly E2E_KILLS=200 deploy/tools/test.sh kills -run TestP12Kills $(E2E)
	TEST_SUITE=nightly E2E_CHURN=5m $(GO) test -timeout 30m -count 1 -v -run TestChurn $(E2E)
	$(MAKE) fuzz FUZZTIME=60s
	$(MAKE) days DAYS=200

clean: demo-stop ## remove what was built
	rm -rf bin $(EXAMPLE) $(MANDELBROT)/mandelbrot.wasm $(QUEENS)/queens.wasm
