"""The real Claude Code and the real Codex inside the runner's sandbox."""

import pytest
import test_runner
from scenario import Scenario

pytestmark = pytest.mark.slow


class SandboxedClaudeTests(test_runner.RunnerScenarios, Scenario):
    options = (*test_runner.ClaudeRunnerTests.options, "--sandbox")
    variables = test_runner.ClaudeRunnerTests.variables
    shell_call = test_runner.ClaudeRunnerTests.shell_call
    tool_call = test_runner.ClaudeRunnerTests.tool_call
    usage_limit = test_runner.ClaudeRunnerTests.usage_limit


class SandboxedCodexTests(test_runner.RunnerScenarios, Scenario):
    options = (*test_runner.CodexRunnerTests.options, "--sandbox")
    script = test_runner.CodexRunnerTests.script
    shell_call = test_runner.CodexRunnerTests.shell_call
    tool_call = test_runner.CodexRunnerTests.tool_call
    usage_limit = test_runner.CodexRunnerTests.usage_limit

    def variables(self):
        # The sandbox gets a copy of a stored login.
        (self.machine.home / ".codex/auth.json").write_text('{"OPENAI_API_KEY": "dummy"}')
        return {}
