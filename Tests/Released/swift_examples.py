"""Type-checks the Swift examples of pages as a user's program, which cannot see the libraries' `package` names."""

import json
import os
import subprocess
import tempfile
from pathlib import Path

from test_transcripts import blocks

# What a page's examples take from an earlier page, or from the reader's program.
CONTEXT = """
let swarm = try await Swarm.open(folder: "swarm-data")
let (alice, bob) = (try await swarm.join(as: "alice"), try await swarm.join(as: "bob"))
let (mirror, token) = (StateMirror(), String?.none)
func value(of key: String) async throws -> StateValue { .null }
"""


def program(page: str, text: str) -> str:
    """Each block sees the names of the blocks before it, and may declare them again."""
    imports, body, depth = {"import MoaiFlowSQLite"}, [], 0
    for block in blocks(text, "swift"):
        lines = [line for _, line in block]
        if not lines or lines[0].startswith("// swift-tools-version"):
            continue
        imports.update(line for line in lines if line.startswith("import "))
        body += ["do {", f'#sourceLocation(file: "{page}", line: {block[0][0]})']
        body += ["" if line.startswith("import ") else line for line in lines]
        # The examples after one that connects to a hub use the embedded swarm again.
        if "import MoaiFlowClient" in lines:
            body.append("}")
        else:
            depth += 1
    return "\n".join([*sorted(imports), "private func page() async throws {", CONTEXT, *body, "}" * (depth + 1), ""])


def swift_faults(pages: dict[str, str]) -> list[str]:
    build = Path(os.environ["MOAI_FLOW"]).resolve().parent
    # The compiler also needs the C modules that the libraries import. The build plan says where those are.
    plan = json.loads((build / "description.json").read_text())["swiftCommands"].values()
    options = ["-I", str(build / "Modules")]
    for command in plan:
        if command["moduleName"] in ("MoaiFlowSQLite", "MoaiFlowClient"):
            arguments = command["otherArguments"]
            options += [word for at, name in enumerate(arguments) if name == "-Xcc" for word in arguments[at : at + 2]]
    with tempfile.TemporaryDirectory() as folder:
        files = [Path(folder, f"page{number}.swift") for number in range(len(pages))]
        for file, (page, text) in zip(files, pages.items(), strict=True):
            file.write_text(program(page, text), encoding="utf-8")
        done = subprocess.run(
            ["swiftc", "-typecheck", "-wmo", "-swift-version", "6", "-module-name", "Examples", "-suppress-warnings",
             "-diagnostic-style", "llvm", *options, *files],
            capture_output=True, text=True, check=False)
    return [done.stderr] if done.returncode else []
