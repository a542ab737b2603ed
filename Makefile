# `make` alone lists the targets. Tools/suites/suites.mk defines the test suites and their tiers.
.DEFAULT_GOAL := help

LIBRARIES := MoaiCRDT MoaiMerge MoaiFlow MoaiFlowSQLite MoaiFlowNATS MoaiFlowHub MoaiFlowClient MoaiFlowTesting
FORMATTED := Package.swift $(wildcard Sources Tests Examples DevTools Fuzz Plugins Tools/merge-bench)

# From nothing on two cores a debug build is there in half the time of a release build, and `make test` uses it too.
DEMO_CONFIGURATION ?= debug
# Where `make install` puts the program.
PREFIX ?= $(HOME)/.local

DOCC = $(if $(filter Darwin,$(shell uname -s)),xcrun docc,docc)
MODEL := python3 -B Tests/ResolverModel/check.py
# Random cases and seed of `make model`.
CASES ?= 100000
SEED ?= 1
# Simulated runs: how many, by how many processes; or one seed, and perhaps some of its steps.
SEEDS ?= 100000
JOBS ?= $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
STEPS ?=
# Rounds of `make crash`.
ROUNDS ?= 100
# Moments of `make power`.
MOMENTS ?= 100
# What `make bench` measures.
SUITE ?= all
# Requests that `make test-clients` makes up for each operation.
CASES_EACH ?= 100
# Seconds that `make fuzz` gives each target; the targets, all without a name.
FUZZ_SECONDS ?= 600
TARGET ?=

include Tools/suites/suites.mk

.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z-]*\):[^#]*## /\1#/p' Makefile | awk -F'#' '{ printf "  make %-17s %s\n", $$1, $$2 }'
	@printf '\nAreas for make check: %s\n' '$(sort $(AREAS))' | fold -s -w 110
	@printf '\nParts that make test-all adds: %s\n' '$(strip $(SECOND_TIER))' | fold -s -w 110

.PHONY: setup
setup: ## check the compiler; install libsqlite3-dev and zlib1g-dev if they are missing
	@Tools/setup.sh

.PHONY: quickstart
quickstart: setup ## build only the library and SQLite, and run Examples/MainJob
	@# Each batch of files checks the module's declarations again, so fewer batches take less time.
	@swift build --package-path Examples/MainJob --scratch-path .build-quickstart -debug-info-format none \
	  --disable-index-store -Xswiftc -driver-batch-size-limit -Xswiftc 500
	@echo
	@.build-quickstart/debug/MainJob

.PHONY: demo
demo: setup ## build moai-flow, and run both demos in a temporary folder
	@Tools/build --configuration $(DEMO_CONFIGURATION) --product moai-flow
	@.build/$(DEMO_CONFIGURATION)/moai-flow demo
	@echo
	@# With too old a git, the runner's demo says so and exits with 2. The build is still ready to use.
	@.build/$(DEMO_CONFIGURATION)/moai-flow demo run || [ $$? = 2 ]
	@printf '\nTo use this build and the Python client in your shell, run:\n  export PATH="%s:$$PATH"\n  %s\n  pip install "%s"\n' \
	  '$(CURDIR)/.build/$(DEMO_CONFIGURATION)' 'python3 -m venv .venv && . .venv/bin/activate' '$(CURDIR)/clients/python'

.PHONY: desk
desk: setup ## build moai-flow, and run Examples/SupportDesk with its data in .build-desk
	@Tools/build --configuration $(DEMO_CONFIGURATION) --product moai-flow
	@Tools/typescript build
	@Tools/python.sh
	@MOAI_FLOW="$(CURDIR)/.build/$(DEMO_CONFIGURATION)/moai-flow" PYTHONPATH="$(CURDIR)/clients/python/src" \
	  .build-python/bin/python Examples/SupportDesk/desk.py .build-desk

.PHONY: install
install: setup ## build with optimizations, and install moai-flow and moai-flow-dev into PREFIX/bin
	@Tools/build --configuration release --product moai-flow
	@Tools/build --configuration release --product moai-flow-dev
	@mkdir -p "$(PREFIX)/bin" && install -m 755 .build/release/moai-flow .build/release/moai-flow-dev "$(PREFIX)/bin"
	@echo "$(PREFIX)/bin/moai-flow"
	@case ":$$PATH:" in *":$(PREFIX)/bin:"*) ;; *) echo "add $(PREFIX)/bin to your PATH" ;; esac

.PHONY: uninstall
uninstall: ## remove moai-flow from PREFIX/bin; run 'moai-flow init --undo' in your projects first
	rm -f "$(PREFIX)/bin/moai-flow" "$(PREFIX)/bin/moai-flow-dev"

# A program that is there already, to try the packaging without a release build.
PROGRAM ?=

.PHONY: dist
# The same sources give the same packages.
dist: export SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date +%s)
dist: setup ## build the release packages into dist/, and test each on a system without Swift; needs root
	@Tools/python.sh
	@Tools/dist/build $(PROGRAM)
	@rm -rf dist
	@Tools/dist/tarball
	@.build-python/bin/python Tools/dist/wheel
	@Tools/dist/deb
	@Tools/typescript pack dist
	@Tools/dist/check-clients
	@Tools/dist/check

.PHONY: build
build: setup ## build the debug binaries and the Swift tests
	@Tools/build $(if $(ONLY_BINARY),--product moai-flow,--build-tests)

.PHONY: test
test: setup ## run what CI runs: lint, all quick and essential tests, and one SHARE=1 to 5 of the slow tests
	$(if $(filter $(SHARE),$(SHARE_NUMBERS)),,$(error SHARE must be a number from 1 to 5, not '$(SHARE)'))
	@echo "This run has share $(SHARE) of the slow tests. To repeat it, run 'make test SHARE=$(SHARE)'."
	@$(SHORTER_SEARCHES) Tools/test $(call first-tier,-$(SHARE))

.PHONY: test-core
test-core: setup ## build and test only MoaiCRDT, MoaiMerge and MoaiFlow, without the server
	@Tools/test-core

.PHONY: test-all
test-all: setup ## run make test and the parts below, except those that have passed; takes hours and needs root
	@$(SHORTER_SEARCHES) Tools/test --resume $(FIRST_TIER) $(SECOND_TIER)

.PHONY: check
check: setup ## run all tests of an area, or one suite or part, such as T=runner or T=fuzz
	$(if $(T),,$(error name an area, such as 'make check T=runner'; 'make help' lists the areas))
	$(if $(UNKNOWN),$(error '$(UNKNOWN)' is not an area or a suite; 'make help' lists the areas))
	@$(SHORTER_SEARCHES) $(if $(filter-out $(BINARY_AREAS),$(T)),,ONLY_BINARY=1) Tools/test $(CHECKED)

.PHONY: swift-cpu-times
swift-cpu-times: build test-tools ## run the Swift tests one at a time, and print the CPU time of each; needs Linux
	@python3 -B Tools/suites/swift_cpu_times.py .build/debug/moai-flowPackageTests.xctest 2>.build/tests.log

.PHONY: format
format: ## format the Swift sources
	swift format --in-place --parallel --recursive $(FORMATTED)

.PHONY: lint
lint: lint-swift lint-python lint-other ## check the formatting and types of Swift, Python, the dashboard and the workflows

.PHONY: lint-swift
lint-swift:
	swift format lint --strict --parallel --recursive $(FORMATTED)
	@! grep -rnE '\bPipe\(\)|\b(process|shell)\.run\(\)|waitUntilExit' --include='*.swift' --exclude=LaunchLock.swift \
	  Tests/*Tests Tests/ProcessTestSupport || { echo 'error: use Pipe.forChild(), start() and waitForExit()'; exit 1; }
	@! grep -rnE '[^.[:alnum:]]sample\([^0-9U]' --include='*.swift' Tests/*Tests || \
	  { echo 'error: pass only a range of seeds to sample(), and run every row of a table'; exit 1; }
	@# The sanitizer's suppression would hide a second resume. These two types take their continuation under a lock.
	@! grep -rnE 'Unsafe(Throwing)?Continuation' --include='*.swift' --exclude=Promise.swift --exclude=HandoffSlot.swift \
	  $(FORMATTED) || { echo 'error: use a checked continuation, Promise or HandoffSlot'; exit 1; }
	@# The compiler attributes these C structs to a module by chance, so a use can fail in a clean build only.
	@! grep -rnE '\b(timeval|timespec|tv_[nu]?sec)\b' --include='*.swift' $(FORMATTED) || \
	  { echo 'error: use a function of CMoaiSystem instead of timeval or timespec'; exit 1; }

.PHONY: lint-other
lint-other: test-tools
	Tools/page-lint
	Tools/workflow-lint

.PHONY: lint-python
lint-python:
	@Tools/python.sh
	.build-python/bin/ruff check
	.build-python/bin/mypy --platform linux

.PHONY: api
api: build ## check that the public Swift API covers every route
	@Tools/symbol-graphs .build/symbols
	@Tests/Released/symbols.py .build/symbols | python3 -B Tests/Released/swift_routes.py .build/debug/moai-flow

.PHONY: api-list
api-list: setup ## print the public symbols of the libraries
	@Tools/build --build-tests >&2
	@Tools/symbol-graphs .build/symbols
	@Tests/Released/symbols.py .build/symbols

.PHONY: rules
rules: ## check that a test cites each implemented rule of docs/internals/Semantics.md
	@Tools/rules --self-check
	@Tools/rules

.PHONY: macos-link
macos-link: ## compile and link the C targets for macOS, with Zig from PyPI
	@Tools/macos-link

.PHONY: model
model: setup ## compare the resolver with its Python model: all small cases and CASES random ones
	@Tools/build --configuration release --product moai-flow
	$(MODEL) --binary .build/release/moai-flow --exhaustive --cases $(CASES) --seed $(SEED)

.PHONY: simulate
simulate: setup ## simulate faults for SEEDS seeds with HUBS=1 or 2, or replay SEED=n [STEPS=3,7]
	@Tools/build --configuration release --product simulate
	.build/release/simulate --hubs $(or $(HUBS),1) $(if $(filter command line environment,$(origin SEED)),\
	  --seed $(SEED) --trace $(if $(STEPS),--steps $(STEPS)),--seeds $(SEEDS) --jobs $(JOBS))

.PHONY: bugs
bugs: setup ## plant known bugs, one at a time, and check that the simulator finds each
	@Tools/plant-bugs --self-check
	@Tools/plant-bugs

.PHONY: crash
crash: setup ## kill a writing process ROUNDS times, and check for lost writes
	@Tools/build --configuration release --product moai-flow-dev
	.build/release/moai-flow-dev crash --rounds $(ROUNDS)

.PHONY: power
power: setup ## cut the power of a virtual machine MOMENTS times, and check for lost writes; needs Debian
	@Tools/test-programs.sh
	@command -v qemu-system-x86_64 >/dev/null || Tools/apt-install.sh qemu-system-x86
	@Tools/build --product moai-flow-dev
	Tools/power/lose-power --engine sqlite --moments $(MOMENTS)
	Tools/power/lose-power --engine nats --moments $(MOMENTS)

.PHONY: bench-hooks
bench-hooks: setup ## measure the time that the hooks add to a coding agent's tool call
	@Tools/build --configuration release --product moai-flow
	Tools/bench/hooks .build/release/moai-flow

.PHONY: bench-runner
bench-runner: setup ## measure the runner's overhead for each landed task
	@Tools/build --configuration release --product moai-flow
	Tools/bench/runner .build/release/moai-flow

.PHONY: bench-check-jobs
bench-check-jobs: setup ## measure how much faster tasks land with --check-jobs 8 than with 1
	@Tools/build --configuration release --product moai-flow
	Tools/bench/check-jobs .build/release/moai-flow

.PHONY: bench-status
bench-status: setup ## measure moai-flow status with 10,000 tasks
	@Tools/build --configuration release --product moai-flow
	Tools/bench/status .build/release/moai-flow

.PHONY: bench-retention
bench-retention: setup ## measure disk and memory use over 500,000 tasks, with retention set
	@Tools/python.sh
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/retention .build/release/moai-flow

.PHONY: bench-undo
bench-undo: setup ## measure how the cost of an undo grows with the swarm, the journal and the document
	@Tools/python.sh
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/undo .build/release/moai-flow

.PHONY: bench-growth
bench-growth: setup ## measure memory and disk use over 400 simulated days of short-lived agents, with retention set
	@Tools/python.sh
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/growth .build/release/moai-flow

.PHONY: bench-documents
bench-documents: setup ## measure documents, or only PART=disk, scaling, old-base, worst, schemas, writers or takers
	@ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || Tools/apt-install.sh postgresql
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=Tools/peers python3 -B Tools/bench/documents .build/release/moai-flow $(PART)

.PHONY: test-memory
test-memory: setup ## mix all kinds of requests with ten times more data than memory; choose with STORM="--seed 2"
	@Tools/build --configuration release --product moai-flow
	python3 -B Tests/Hub/memory_storm.py .build/release/moai-flow $(STORM)

.PHONY: bench-tenants
bench-tenants: setup ## measure a hub with 100,000 swarms; choose with ROWS="idle cluster" and SIZES="--swarms 5000"
	@Tools/test-programs.sh
	@Tools/build --configuration release --product moai-flow
	PATH="$(CURDIR)/.build-tools/bin:$$PATH" PYTHONPATH=Tools/peers python3 -B Tools/bench/tenants \
	  .build/release/moai-flow $(ROWS) $(SIZES)

.PHONY: bench-rights
bench-rights: setup ## compare reads and writes with and without key patterns
	@Tools/build --configuration release --product moai-flow
	python3 -B Tools/bench/key-patterns .build/release/moai-flow

.PHONY: bench-slow-disk
bench-slow-disk: setup ## compare the latency of reads with and without 10 ms added to each flush
	@Tools/build --configuration release --product moai-flow
	python3 -B Tools/bench/slow-disk .build/release/moai-flow

.PHONY: bench-questions
bench-questions: setup ## compare requests beside few and many open questions
	@Tools/build --configuration release --product moai-flow
	python3 -B Tools/bench/open-questions .build/release/moai-flow

.PHONY: bench-merge
bench-merge: setup ## time the merge alone, on ordinary inputs and on the worst known ones
	@Tools/build --configuration release --product merge-bench
	.build/release/merge-bench

.PHONY: bench-copies
bench-copies: setup ## compare synchronized copies with pycrdt-websocket
	@Tools/python.sh
	@.build-python/bin/python -m pip install --quiet --requirement Tools/peers/requirements.txt
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src:Tools/peers .build-python/bin/python -B Tools/bench/copies .build/release/moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/copy-appends .build/release/moai-flow
	@Tools/typescript build
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/copy-bursts .build/release/moai-flow

.PHONY: bench-collections
bench-collections: setup ## measure collections with 10,000 rows, and 100 users' lists of 100,000 keys
	@Tools/python.sh
	@Tools/build --configuration release --product moai-flow
	@Tools/typescript build
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/live-collections .build/release/moai-flow
	python3 -B Tools/bench/large-collections .build/release/moai-flow

.PHONY: bench-streams
bench-streams: setup ## compare streaming tokens into a copy with pycrdt-websocket
	@Tools/python.sh
	@.build-python/bin/python -m pip install --quiet --requirement Tools/peers/requirements.txt
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src:Tools/peers .build-python/bin/python -B Tools/bench/streams .build/release/moai-flow

.PHONY: bench-intents
bench-intents: setup ## compare the merge with git and Loro, on edits whose intended result is known
	@Tools/python.sh
	@.build-python/bin/python -m pip install --quiet --requirement Tools/peers/requirements.txt
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src:Tools .build-python/bin/python -B Tools/bench/merge-intents .build/release/moai-flow

.PHONY: bench-queues
bench-queues: setup ## compare the Python worker with BullMQ, and the LangGraph checkpointer with PostgresSaver
	@Tools/python.sh
	@.build-python/bin/python -m pip install --quiet --requirement Tools/peers/requirements.txt
	@command -v redis-server >/dev/null && ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || \
	  Tools/apt-install.sh redis-server postgresql
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/peers/queues .build/release/moai-flow

.PHONY: bench-durable
bench-durable: setup ## compare steps, children and waits with DBOS and Absurd on PostgreSQL
	@Tools/python.sh
	@.build-python/bin/python -m pip install --quiet --requirement Tools/peers/durable-requirements.txt
	@ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || Tools/apt-install.sh postgresql
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src:Tools/peers .build-python/bin/python -B Tools/bench/durable .build/release/moai-flow

.PHONY: bench-waiting
bench-waiting: setup ## measure the memory of 100,000 waiting tasks, and a claim beside them and 10,000 full limits
	@Tools/python.sh
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/bench/waiting-tasks .build/release/moai-flow

.PHONY: bench-width
bench-width: setup ## check that no feature's cost outgrows its job; choose with PART="steps tasks" and SCALE=0.7
	@Tools/python.sh
	@command -v redis-server >/dev/null || Tools/apt-install.sh redis-server
	@Tools/build --configuration release --product moai-flow
	@Tools/typescript build
	PYTHONPATH=clients/python/src:Tools/peers .build-python/bin/python -B Tools/bench/width .build/release/moai-flow \
	  $(PART) $(if $(SCALE),--scale $(SCALE))

.PHONY: bench-speed
bench-speed: build test-tools ## check the speed of failover, of three hubs and of the guard; needs an idle machine and root
	Tools/pytest --capture no -m benchmark

.PHONY: runner-chaos
runner-chaos: build ## land 50 tasks with real git while runners are killed 100 times (RUNNER_SEED=1)
	RUNNER_TASKS=50 RUNNER_KILLS=100 Tools/pytest Tests/Runner -k test_random_kills --timeout 3600

.PHONY: bench
bench: setup ## run the benchmarks of docs/reference/Performance.md, or only SUITE=journal, SUITE=hub and so on
	@Tools/build --configuration release --product moai-flow
	@Tools/build --configuration release --product moai-flow-dev
	.build/release/moai-flow-dev bench $(SUITE)

# Reports go to files, because the tests discard the standard error of the hubs that they start.
.PHONY: sanitize
# In this build, each module's Sanitizer/Mutex.swift exports MoaiFlow, so the compiler reports some imports as unused.
sanitize: export MOAI_FLOW_ALLOW_WARNINGS = 1
# Sanitized tests are slow. If many run at once, some wait for a thread until they time out.
sanitize: export SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH ?= 4
sanitize: setup test-tools ## run the Swift tests under the thread sanitizer
	@Tools/build --build-tests --sanitize=thread -Xswiftc -DTHREAD_SANITIZER -debug-info-format dwarf --scratch-path .build-tsan
	@rm -f .build-tsan/race.*
	TSAN_OPTIONS="log_path='$(CURDIR)/.build-tsan/race' suppressions='$(CURDIR)/Tests/sanitizer-suppressions.txt'" \
	  BUILD_FOLDER=.build-tsan Tools/swift-tests; \
	  status=$$?; ! grep -s '' .build-tsan/race.* && exit $$status

.PHONY: test-clients
test-clients: build ## test a hub with the latest MCP SDKs, LangGraph and schemathesis from PyPI
	@Tools/test-clients $(CASES_EACH)

.PHONY: cluster
cluster: python-cluster ## test hubs on NATS under partitions, full disks and crashes; some tests need root

.PHONY: fuzz
fuzz: setup ## fuzz each decoder for FUZZ_SECONDS, or only TARGET=name
	@Tools/fuzz $(FUZZ_SECONDS) $(TARGET)

.PHONY: docs
docs: $(LIBRARIES:%=docs-%) ## build the API reference of each library into .build/docs, with warnings as errors

.PHONY: $(LIBRARIES:%=docs-%)
$(LIBRARIES:%=docs-%): docs-%: build
	@Tools/symbol-graphs .build/docs/symbols/$* $* -emit-extension-block-symbols -skip-inherited-docs \
	  $(if $(filter MoaiFlow,$*),-experimental-allowed-reexported-modules=MoaiMerge)
	$(DOCC) convert Sources/$*/$*.docc --additional-symbol-graph-dir .build/docs/symbols/$* \
	  --output-path .build/docs/$*.doccarchive --warnings-as-errors

.PHONY: clean
clean: ## remove everything that was built
	rm -rf .build .build-* dist clients/python/build clients/python/src/*.egg-info clients/typescript/dist
