# `make` alone lists the targets. One Swift build at a time: SwiftPM and a small machine both prefer it.
.NOTPARALLEL:
.DEFAULT_GOAL := help

LIBRARIES := MoaiCRDT MoaiFlow MoaiFlowSQLite MoaiFlowNATS MoaiFlowHub MoaiFlowClient MoaiFlowTesting
FORMATTED := Package.swift $(wildcard Sources Tests Examples DevTools Fuzz)

# From nothing on two cores a debug build is there in half the time of a release build, and `make test` uses it too.
DEMO_CONFIGURATION ?= debug
# Where `make install` puts the program.
PREFIX ?= $(HOME)/.local

MODEL := python3 -B Tests/ResolverModel/check.py
PYTHON_TESTS := MOAI_FLOW=.build/debug/moai-flow PYTHONPATH=Tests/Clients:Tests/Repositories:clients/python/src:clients/python:Examples/Python \
  .build-python/bin/python -W ignore -B -m unittest
# Random cases and seed of `make model`.
CASES ?= 100000
SEED ?= 1
# Simulated runs: how many, by how many processes; or one seed, and perhaps some of its steps.
SEEDS ?= 100000
JOBS ?= $(shell nproc 2>/dev/null || echo 2)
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

.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z-]*\):[^#]*## /\1#/p' Makefile | awk -F'#' '{ printf "  make %-12s %s\n", $$1, $$2 }'

.PHONY: setup
setup: ## check the compiler; install libsqlite3-dev if it is missing
	@Tools/setup.sh

.PHONY: demo
demo: setup ## build, then run the demonstration on a temporary folder
	@Tools/build --configuration $(DEMO_CONFIGURATION) --product moai-flow
	@.build/$(DEMO_CONFIGURATION)/moai-flow demo
	@echo
	@.build/$(DEMO_CONFIGURATION)/moai-flow demo run

.PHONY: install
install: setup ## build with optimisations, and put moai-flow into PREFIX/bin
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
dist: setup ## build the packages of a release into dist/, and use each on a system without Swift
	@Tools/python.sh
	@Tools/dist/build $(PROGRAM)
	@rm -rf dist
	@Tools/dist/tarball
	@.build-python/bin/python Tools/dist/wheel
	@Tools/dist/deb
	@Tools/typescript pack dist
	@Tools/dist/check-clients
	@Tools/dist/check

.PHONY: test
test: setup ## all that continuous integration checks: form, build, agents, page, released states, simulated runs, tests
	@Tools/test

.PHONY: test-all
test-all: test ## make test, then all slow suites: real clients, cluster faults, the sanitizer, fuzzing and packages
	@Tools/acp-agent.sh
	@command -v bwrap >/dev/null && command -v socat >/dev/null || Tools/apt-install.sh bubblewrap socat
	@$(PYTHON_TESTS) discover -v -s Tests/Clients/CodingAgents
	@$(MAKE) --no-print-directory test-libraries test-clients cluster runner-chaos model crash sanitize docs
	@$(MAKE) --no-print-directory fuzz FUZZ_SECONDS=10
	@$(MAKE) --no-print-directory dist

.PHONY: format
format: ## rewrite the Swift sources in the repository's format
	swift format --in-place --parallel --recursive $(FORMATTED)

.PHONY: lint
lint: lint-swift lint-python ## fail on Swift that is not so formatted, and on what ruff and mypy find in the Python

.PHONY: lint-swift
lint-swift: ## the same for the Swift alone
	swift format lint --strict --parallel --recursive $(FORMATTED)

.PHONY: page
page: ## test the hub's page in a browser, and put pictures of its views into .build/page
	@Tools/python.sh
	@Tools/test-packages.sh
	@Tools/page-lint
	@Tools/build --product moai-flow
	@mkdir -p .build/page
	@PAGE_PICTURES=.build/page $(PYTHON_TESTS) Tests/Clients/test_page*.py
	@echo ".build/page"

.PHONY: lint-python
lint-python: ## the same for the Python alone
	@Tools/python.sh
	.build-python/bin/ruff check
	.build-python/bin/mypy

.PHONY: api
api: setup ## fail if a public symbol of the libraries that a released state had is gone or changed
	@Tools/build --build-tests
	@Tools/symbol-graphs .build/symbols
	@Tests/Released/symbols.py .build/symbols Tests/Released/*/api.txt

.PHONY: api-list
api-list: setup ## print the public symbols of the libraries
	@Tools/build --build-tests >&2
	@Tools/symbol-graphs .build/symbols
	@Tests/Released/symbols.py .build/symbols

.PHONY: rules
rules: ## fail if a rule of docs/internals/Semantics.md that is built has no test
	@Tools/rules --self-check
	@Tools/rules

.PHONY: model
model: setup ## compare the resolver with its Python model: all small cases and CASES random ones
	@Tools/build --configuration release --product moai-flow
	$(MODEL) --binary .build/release/moai-flow --exhaustive --cases $(CASES) --seed $(SEED)

.PHONY: simulate
simulate: setup ## run the swarm in a simulated world, for SEEDS seeds; or replay SEED=s [STEPS=3,7]; HUBS=2: with two hubs
	@Tools/build --configuration release --product simulate
	.build/release/simulate --hubs $(or $(HUBS),1) $(if $(filter command line environment,$(origin SEED)),\
	  --seed $(SEED) --trace $(if $(STEPS),--steps $(STEPS)),--seeds $(SEEDS) --jobs $(JOBS))

.PHONY: bugs
bugs: setup ## plant known bugs, one at a time, and count the seeds that the simulator needs to find each
	@Tools/plant-bugs --self-check
	@Tools/plant-bugs

.PHONY: crash
crash: setup ## kill a writing process ROUNDS times and look for acknowledged writes that are gone
	@Tools/build --configuration release --product moai-flow-dev
	.build/release/moai-flow-dev crash --rounds $(ROUNDS)

.PHONY: power
power: setup ## cut the power of a virtual machine where agents write, at MOMENTS moments, and look for what is gone
	@Tools/test-programs.sh
	@command -v qemu-system-x86_64 >/dev/null || Tools/apt-install.sh qemu-system-x86
	@Tools/build --product moai-flow-dev
	Tools/power/lose-power --engine sqlite --moments $(MOMENTS)
	Tools/power/lose-power --engine nats --moments $(MOMENTS)

.PHONY: bench-hooks
bench-hooks: setup ## measure the time that the hooks add to a coding agent's tool call
	@Tools/build --configuration release --product moai-flow
	Tools/bench-hooks .build/release/moai-flow

.PHONY: bench-runner
bench-runner: setup ## measure the runner's overhead for each landed task
	@Tools/build --configuration release --product moai-flow
	Tools/bench-runner .build/release/moai-flow

.PHONY: bench-check-jobs
bench-check-jobs: setup ## measure how much faster tasks land with --check-jobs 8 than with 1
	@Tools/build --configuration release --product moai-flow
	Tools/bench-check-jobs .build/release/moai-flow

.PHONY: bench-status
bench-status: setup ## measure moai-flow status with 10,000 tasks
	@Tools/build --configuration release --product moai-flow
	Tools/bench-status .build/release/moai-flow

.PHONY: bench-redis
bench-redis: setup ## compare the task queue with Redis Streams
	@Tools/python.sh
	@command -v wrk >/dev/null && command -v redis-server >/dev/null || Tools/apt-install.sh wrk redis-server
	@Tools/build --configuration release --product moai-flow
	PYTHONPATH=clients/python/src .build-python/bin/python -B Tools/peers/redis .build/release/moai-flow

.PHONY: runner-chaos
runner-chaos: setup ## land 50 tasks with real git while runners are killed 100 times (RUNNER_SEED=1)
	@Tools/python.sh
	@Tools/build --product moai-flow
	@RUNNER_TASKS=50 RUNNER_KILLS=100 $(PYTHON_TESTS) discover -s Tests/Runner -k test_random_kills

.PHONY: bench
bench: setup ## measure this machine on the fixed work of SUITE=journal, hub, … (docs/Performance.md)
	@Tools/build --configuration release --product moai-flow
	@Tools/build --configuration release --product moai-flow-dev
	.build/release/moai-flow-dev bench $(SUITE)

.PHONY: sanitize
sanitize: setup ## run all tests under the thread sanitizer; a report fails them
	TSAN_OPTIONS=halt_on_error=1 swift test --sanitize=thread -Xswiftc -DTHREAD_SANITIZER --scratch-path .build-tsan --disable-xctest

.PHONY: test-clients
test-clients: setup ## let the MCP SDK, LangGraph and schemathesis (all from PyPI) use a hub, and kill agents at random steps
	@Tools/build --product moai-flow
	@Tools/test-clients $(CASES_EACH)

.PHONY: test-libraries
test-libraries: setup ## run all fault scenarios, conformance suites and slow tests of the client libraries
	@Tools/python.sh
	@Tools/test-packages.sh
	@Tools/test-programs.sh
	@Tools/coding-agents.sh
	@Tools/build --product moai-flow
	@Tools/build --product scenario-driver
	@SCENARIOS=all SCENARIO_SWIFT_DRIVER=.build/debug/scenario-driver $(PYTHON_TESTS) Tests/Scenarios/test_scenarios.py
	@MOAI_FLOW_THOROUGH=1 $(PYTHON_TESTS) discover -s Tests/Frameworks
	@MOAI_FLOW=$(CURDIR)/.build/debug/moai-flow .build-python/bin/python -B clients/python/async_tests/test_shared.py
	@MOAI_FLOW=$(CURDIR)/.build/debug/moai-flow python3 -B clients/python/check_released.py

.PHONY: cluster
cluster: setup ## cut hubs off from servers of NATS, fill their disks, kill them all, and look for what is lost
	@Tools/python.sh
	@Tools/test-packages.sh
	@Tools/test-programs.sh
	@Tools/build --product moai-flow
	@$(PYTHON_TESTS) Tests/Clients/test_cluster_faults.py Tests/Clients/test_cluster_servers.py \
	  Tests/Clients/test_cluster_storage.py Tests/Clients/test_cluster_clients.py Tests/Clients/test_cluster_growth.py \
	  Tests/Clients/test_cluster_newcomer.py Tests/Clients/test_cluster_partition.py \
	  Tests/Clients/test_cluster_consistency.py Tests/Clients/test_cluster_guide.py

.PHONY: fuzz
fuzz: setup ## make up inputs for every decoder, FUZZ_SECONDS each; or for TARGET=name
	@Tools/fuzz $(FUZZ_SECONDS) $(TARGET)

.PHONY: docs
docs: setup $(LIBRARIES:%=docs-%) ## build the reference of each library; a warning is an error

.PHONY: $(LIBRARIES:%=docs-%)
$(LIBRARIES:%=docs-%): docs-%: setup
	MOAI_FLOW_DOCS=1 swift package generate-documentation --target $* --warnings-as-errors

.PHONY: clean
clean: ## remove everything that was built
	rm -rf .build .build-* dist clients/python/build clients/python/src/*.egg-info clients/typescript/dist
