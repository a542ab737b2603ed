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
other.hub := hub-router
python.mcp := Tests/MCP
other.mcp := mcp-faults
python.python := clients/python
other.python := python-versions
swift.released := ReleasedProgramTests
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

# $(call suites,LANGUAGE,PREFIX,AREAS): the suite PREFIX-AREA for each area that has tests in that language.
suites = $(foreach area,$3,$(if $($1.$(area)),$2-$(area)))
quick-suites = $(foreach one,$1,$(call suites,python,quick,$(one)) $(other.$(one)))
SWIFT_SUITES := $(call suites,swift,swift,$(AREAS))
QUICK_SUITES := $(call suites,python,quick,$(AREAS))
SLOW_SUITES := $(call suites,python,slow,$(AREAS))

# The stages of `make test`. The Swift tests keep all cores busy, so they run alone. AREAS lists the slowest first.
FIRST_TIER := 'build test-tools lint-swift' swift-tests '$(call quick-suites,$(AREAS)) lint-python lint-other'
# The parts that `make test-all` adds, one at a time.
SECOND_TIER := rules macos-link swift-thorough $(SLOW_SUITES) test-clients runner-chaos docs model crash simulate \
  bugs power sanitize fuzz dist
# Alone, `make fuzz` and `make simulate` search for hours.
SHORTER_SEARCHES = FUZZ_SECONDS=$${FUZZ_SECONDS:-10} SEEDS=$${SEEDS:-5000}

# The stages of `make check`. Unit tests come first, because they give the quickest result.
CHECKED_AREAS = $(filter $(AREAS),$(T))
CHECKED = 'build test-tools' $(call suites,swift,swift,$(CHECKED_AREAS)) '$(call quick-suites,$(CHECKED_AREAS))' \
  $(call suites,python,slow,$(CHECKED_AREAS)) $(filter-out $(AREAS) build test-tools,$(T))
# The tests of these areas need only `moai-flow`, so `make check` does not build the Swift tests for them.
BINARY_AREAS := agents dashboard frameworks mcp python tools typescript
UNKNOWN = $(filter-out $(AREAS) $(subst ',,$(FIRST_TIER)) $(SECOND_TIER) $(SWIFT_SUITES),$(T))

# Runs one suite for Tools/test, with a time limit in minutes. The first stage has made its prerequisites.
record-%:
	@python3 -B Tools/suites/record.py $(RESULTS)/$* $(if $(filter $*,$(SECOND_TIER)),300,60) \
	  make $(addprefix --old-file=,$(filter-out $*,setup build test-tools)) $*

.PHONY: test-tools
test-tools:
	@Tools/python.sh
	@Tools/test-programs.sh
	@Tools/test-packages.sh
	@Tools/coding-agents.sh

.PHONY: swift-tests swift-thorough hub-router $(SWIFT_SUITES)
swift-tests: build test-tools
	Tools/swift-tests

swift-thorough: build test-tools
	MOAI_FLOW_THOROUGH=1 Tools/swift-tests

$(SWIFT_SUITES): swift-%: build test-tools
	MOAI_FLOW_THOROUGH=1 Tools/swift-tests $(patsubst %,--filter '^%\.',$(swift.$*))

# All other tests use the HTTP fast path.
hub-router: build
	MOAI_FLOW_SHORT_WAY=off Tools/swift-tests --filter 'HubProtocol|HubRefusal|HubState'

# The number of pytest processes of one suite. The tests mostly wait, so it can exceed the number of cores.
WORKERS ?= 2
PYTEST = Tools/pytest --numprocesses $(WORKERS) --dist worksteal $(python.$*)

.PHONY: $(QUICK_SUITES) $(SLOW_SUITES) agent-tools
$(QUICK_SUITES): quick-%: build test-tools
	$(PYTEST) -m 'not slow'

# pytest exits with 5 if the area has no slow tests.
$(SLOW_SUITES): WORKERS = 4
$(SLOW_SUITES): slow-%: build test-tools
	MOAI_FLOW_THOROUGH=1 $(PYTEST) -m $(SELECTION) || [ $$? = 5 ]

# MOAI_FLOW_THOROUGH adds cases to the quick tests of the frameworks, so those run again.
SELECTION = slow
slow-frameworks: SELECTION = ''

# These tests measure times and throughput.
slow-cluster: WORKERS = 1
slow-agents: WORKERS = 2
slow-agents: agent-tools

agent-tools:
	@Tools/acp-agent.sh
	@command -v bwrap >/dev/null && command -v socat >/dev/null || Tools/apt-install.sh bubblewrap socat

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
