# The test suites, and the area and tier of each. A suite is a make target. Tools/test runs suites and prints the table.

# An area has Swift test targets, Python tests and other suites. `make check T=AREA` runs all three.
AREAS := runner cluster python dashboard released workspace agents clients mcp frameworks docs hub simulator core \
  typescript tools cli sqlite crdt

python.agents := Tests/CodingAgents
swift.cli := CommandLineTests
python.cli := Tests/CommandLine
swift.clients := MoaiFlowClientTests
python.clients := Tests/Scenarios
swift.cluster := MoaiFlowClusterTests
python.cluster := Tests/Cluster
swift.core := MoaiMergeTests MoaiFlowTests FuzzTests
other.core := model-sample
swift.crdt := MoaiCRDTTests
python.dashboard := Tests/Dashboard
swift.docs := DocumentationTests
python.docs := Tests/Docs
other.docs := picture
python.frameworks := Tests/Frameworks
swift.hub := MoaiFlowHubTests
python.hub := Tests/Hub
python.mcp := Tests/MCP
other.mcp := mcp-faults
python.python := clients/python/tests
other.python := python-versions
python.released := Tests/Released
other.released := api
swift.runner := MoaiFlowRunnerTests
python.runner := Tests/Runner
swift.simulator := SimulationTests
other.simulator := simulator-sample
swift.sqlite := MoaiFlowSQLiteTests
python.tools := Tests/Tools
python.typescript := Tests/Browser
other.typescript := typescript
swift.workspace := MoaiFlowWorkspaceTests
python.workspace := Tests/Repositories

# $(call suites,LANGUAGE,AREAS): the suite LANGUAGE-AREA for each area that has tests in that language.
suites = $(foreach area,$2,$(if $($1.$(area)),$1-$(area)))
SWIFT_SUITES := $(call suites,swift,$(AREAS))
PYTHON_SUITES := $(call suites,python,$(AREAS))

# These Swift targets need no process. They run apart from the others, whose clients would wait for their threads.
PURE_TARGETS := MoaiCRDTTests MoaiMergeTests MoaiFlowTests MoaiFlowRunnerTests FuzzTests SimulationTests
SHARE_NUMBERS := 1 2 3 4 5
SHARES := $(SHARE_NUMBERS:%=share-%)
# The share of the slow Python tests that `make test` runs.
SHARE ?= $(shell python3 -B Tools/suites/shares.py)

# $(call first-tier,SUFFIX): the stages of `make test`. A suffix such as -3 adds that share to the Python suites.
# The tests that need real time come last, when the suites that keep all cores busy have ended.
OTHER_SUITES := $(filter-out typescript python-versions,$(foreach area,$(AREAS),$(other.$(area))))
first-tier = 'build test-tools lint-swift' 'swift-pure swift-process' \
  'python-process$1 $(OTHER_SUITES) lint-python lint-other rules' \
  'python-real-time$1 swift-real-time typescript python-versions'
FIRST_TIER := $(call first-tier)
# The parts that `make test-all` adds, one at a time.
SECOND_TIER := $(SHARES) macos-link swift-thorough python-thorough bench-speed test-clients runner-chaos docs \
  model crash simulate bugs power sanitize fuzz dist
# Alone, `make fuzz` and `make simulate` search for hours. `make test` sets these too, so that `make test-all` can use
# its results.
SHORTER_SEARCHES = FUZZ_SECONDS=$${FUZZ_SECONDS:-10} SEEDS=$${SEEDS:-5000}

# The stages of `make check`. Unit tests come first, because they give the quickest result.
CHECKED_AREAS = $(filter $(AREAS),$(T))
CHECKED = 'build test-tools' $(call suites,swift,$(CHECKED_AREAS)) $(call suites,python,$(CHECKED_AREAS)) \
  $(foreach area,$(CHECKED_AREAS),$(other.$(area))) $(filter-out $(AREAS) build test-tools,$(T))
# The tests of these areas need only `moai-flow`, so `make check` does not build the Swift tests for them.
BINARY_AREAS := agents dashboard frameworks mcp python tools typescript
UNKNOWN = $(filter-out $(AREAS) $(subst ',,$(FIRST_TIER)) $(SECOND_TIER) $(SWIFT_SUITES) $(PYTHON_SUITES) \
  $(SHARE_NUMBERS:%=python-process-%) $(SHARE_NUMBERS:%=python-real-time-%),$(T))

# Runs one suite for Tools/test, with a time limit in minutes. The first stage has made its prerequisites.
record-%:
	@python3 -B Tools/suites/record.py $(RESULTS)/$* $(if $(filter $*,$(filter-out $(SHARES),$(SECOND_TIER))),300,60) \
	  make $(addprefix --old-file=,$(filter-out $*,setup build test-tools)) $*

.PHONY: test-tools
test-tools:
	@Tools/python.sh
	@Tools/test-programs.sh
	@Tools/test-packages.sh
	@Tools/coding-agents.sh
	@Tools/acp-agent.sh

.PHONY: swift-pure swift-process swift-real-time swift-thorough $(SWIFT_SUITES)
# $(call targets,OPTION,TARGETS): the arguments that select or skip whole Swift targets.
targets = $(patsubst %,$1 '^%\.',$2)
# The manual's examples use the system's clock and the default timeouts, as a reader's program does.
REAL_TIME := 'InRealTime\(|^DocumentationTests\.'

swift-pure: build test-tools
	Tools/swift-tests $(call targets,--filter,$(PURE_TARGETS)) --skip $(REAL_TIME)

swift-process: build test-tools
	Tools/swift-tests $(call targets,--skip,$(PURE_TARGETS)) --skip $(REAL_TIME)

swift-real-time: build test-tools
	Tools/swift-tests --filter $(REAL_TIME)

# The real-time tests have no seeds, and would time out beside the searches.
swift-thorough: build test-tools
	MOAI_FLOW_THOROUGH=1 Tools/swift-tests --skip $(REAL_TIME)

$(SWIFT_SUITES): swift-%: build test-tools
	MOAI_FLOW_THOROUGH=1 Tools/swift-tests $(call targets,--filter,$(swift.$*))

# The numbers of pytest processes. The tests often wait, so these can exceed the number of cores.
WORKERS ?= 4
REAL_TIME_WORKERS ?= 4
# $(call pytest,WORKERS,MARKERS,PATHS). pytest exits with 5 if it selects no test.
pytest = { Tools/pytest --numprocesses $1 --dist worksteal -m '$2' $3 || [ $$? = 5 ]; }
process-tests = $(call pytest,$(WORKERS),$1 and not real_time,$2)
real-time-tests = $(call pytest,$(REAL_TIME_WORKERS),$1 and real_time,$2)
# Runs the second kind even if the first has failed.
both-kinds = $(process-tests); status=$$?; $(real-time-tests) && exit $$status

.PHONY: python-process python-real-time python-thorough $(SHARES) $(PYTHON_SUITES)
python-process: build test-tools
	$(call process-tests,not share and not benchmark)

python-real-time: build test-tools
	$(call real-time-tests,not share and not benchmark)

python-process-%: build test-tools
	$(call process-tests,(not share or share(number=$*)) and not benchmark)

python-real-time-%: build test-tools
	$(call real-time-tests,(not share or share(number=$*)) and not benchmark)

$(SHARES): share-%: build test-tools
	$(call both-kinds,share(number=$*))

python-thorough $(PYTHON_SUITES): export MOAI_FLOW_THOROUGH = 1
python-thorough: build test-tools
	$(call both-kinds,sampled)

$(PYTHON_SUITES): python-%: build test-tools
	$(call both-kinds,not benchmark,$(python.$*))

.PHONY: python-versions typescript mcp-faults model-sample simulator-sample picture
python-versions: build
	Tools/test-python-versions

typescript: build test-tools
	MOAI_FLOW=.build/debug/moai-flow Tools/typescript test

mcp-faults: build
	python3 -B Tests/MCP/mcp_job.py --binary .build/debug/moai-flow --rounds 3
	python3 -B Tests/MCP/mcp_fuzz.py --binary .build/debug/moai-flow --calls 500

model-sample: build
	$(MODEL) --binary .build/debug/moai-flow --cases 1000 --seed 1

simulator-sample: build
	.build/debug/simulate --seeds 40 --jobs 1
	.build/debug/simulate --seeds 20 --jobs 1 --hubs 2

picture: build
	Tools/picture .build/debug/moai-flow --check
