"""A CI workflow in YAML, with comments, block scalars and steps that start with the same line."""

import textwrap

from ..readers import read_yaml
from ..tree import KEY, PARENT, Kind, Node, Shape, Slot
from ..words import ACTIONS, COMPONENTS, NUMBERS, PEOPLE, STAGES, SUBJECTS, words

COMMAND = Kind("command", SUBJECTS, {"action": ACTIONS, "stage": STAGES})
SCRIPT_STEP = Kind("script step", SUBJECTS, slots={"commands": Slot([COMMAND], 1, 3)})
COMMENTED_STEP = Kind("commented step", SUBJECTS, {"owner": PEOPLE, "action": ACTIONS})
UPLOAD_STEP = Kind("upload step", SUBJECTS, {"days": NUMBERS})
VARIABLE = Kind("variable", words("JOBS RETRIES SHARDS TIMEOUT"), {"value": NUMBERS}, operations=KEY, is_key=True)
JOB = Kind(
    "job",
    COMPONENTS,
    {"system": words("ubuntu macos windows"), "minutes": NUMBERS},
    {"variables": Slot([VARIABLE], 1, 2), "steps": Slot([SCRIPT_STEP, COMMENTED_STEP, UPLOAD_STEP], 2, 3)},
    PARENT,
)


def render_step(step: Node) -> str:
    if step.kind is UPLOAD_STEP:
        return step.fill("- uses: actions/upload-artifact@v4\n  with:\n    path: out/{name}\n    keep-days: {days}\n")
    if step.kind is COMMENTED_STEP:
        return step.fill("# Ask {owner} before you skip this.\n- name: Test {name}\n  run: make {action}\n")
    commands = "".join(each.fill("    ./ci/{action} {name} --env {stage}\n") for each in step["commands"])
    return step.fill("- name: Prepare {name}\n  run: |\n    set -eu\n") + commands


def render_job(job: Node) -> str:
    head = job.fill("{name}:\n  runs-on: {system}-latest\n  timeout-minutes: {minutes}\n  env:\n")
    variables = "".join(variable.fill("    {name}: {value}\n") for variable in job["variables"])
    steps = "- uses: actions/checkout@v4\n" + "".join(map(render_step, job["steps"]))
    return textwrap.indent(f"{head}{variables}  steps:\n{textwrap.indent(steps, '    ')}", "  ")


def render(root: Node) -> str:
    head = "# Runs for each pull request.\nname: CI\non: [push, pull_request]\n\njobs:\n"
    return head + "\n".join(map(render_job, root["jobs"]))


WORKFLOW = Shape("workflow", "yaml", Kind("workflow", slots={"jobs": Slot([JOB], 2, 3)}), render, read_yaml)
