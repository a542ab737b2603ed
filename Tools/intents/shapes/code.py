"""One program structure, rendered as Python and as TypeScript. Its functions start and end with the same lines."""

from textwrap import indent

from ..readers import read_python, read_tokens
from ..tree import KEY, PARENT, Kind, Node, Shape, Slot
from ..words import ACTIONS, NUMBERS, STAGES, SUBJECTS, TOPICS, words

IMPORT = Kind("import", words("config errors events http queue utils"), operations=KEY, is_key=True)
CALL = Kind("call", SUBJECTS, {"action": ACTIONS, "limit": NUMBERS})
GUARD = Kind("guard", SUBJECTS, {"stage": STAGES, "action": ACTIONS})
BODY = {"statements": Slot([CALL, CALL, GUARD], 1, 3)}
METHOD = Kind("method", SUBJECTS, {"retries": NUMBERS}, BODY, PARENT)
FUNCTION = Kind("function", SUBJECTS, {"retries": NUMBERS}, BODY, PARENT)
CLASS = Kind("class", TOPICS, slots={"methods": Slot([METHOD], 1, 3)}, operations=PARENT)
MODULE = Kind("module", slots={"imports": Slot([IMPORT], 1, 3), "definitions": Slot([CLASS, FUNCTION], 2, 3)})


def python_definition(node: Node) -> str:
    if node.kind is CLASS:
        members = ["enabled = True\n", *map(python_definition, node["methods"])]
        return node.fill("class {name}Service:\n") + indent("\n".join(members), "    ")
    templates = {
        CALL: 'batch.{action}("{name}", limit={limit})\n',
        GUARD: 'if store.stage == "{stage}":\n    # This is slow.\n    batch.{action}("{name}")\n',
    }
    statements = "".join(each.fill(templates[each.kind]) for each in node["statements"])
    receiver = "self, " if node.kind is METHOD else ""
    head = node.fill(f"@traced\ndef sync_{{name}}({receiver}store, retries={{retries}}):\n")
    return head + indent(f"batch = store.begin()\n{statements}return batch.commit()\n", "    ")


def render_python(root: Node) -> str:
    imports = "".join(each.fill("from shop import {name}\n") for each in root["imports"])
    return "\n\n".join([f'"""Background jobs."""\n\n{imports}', *map(python_definition, root["definitions"])])


def typescript_definition(node: Node) -> str:
    if node.kind is CLASS:
        members = ["enabled = true;\n", *map(typescript_definition, node["methods"])]
        return node.fill("export class {name}Service {{\n") + indent("\n".join(members), "  ") + "}\n"
    templates = {
        CALL: 'await batch.{action}("{name}", {{ limit: {limit} }});\n',
        GUARD: 'if (store.stage === "{stage}") {{\n  // This is slow.\n  await batch.{action}("{name}");\n}}\n',
    }
    statements = "".join(each.fill(templates[each.kind]) for each in node["statements"])
    keywords = "async " if node.kind is METHOD else "export async function "
    head = keywords + node.fill("sync_{name}(store: Store, retries = {retries}) {{\n")
    return head + indent(f"const batch = store.begin();\n{statements}return batch.commit();\n", "  ") + "}\n"


def render_typescript(root: Node) -> str:
    imports = "".join(each.fill('import * as {name} from "./{name}";\n') for each in root["imports"])
    return "\n".join([f"// Background jobs.\n{imports}", *map(typescript_definition, root["definitions"])])


PYTHON = Shape("python", "py", MODULE, render_python, read_python)
TYPESCRIPT = Shape("typescript", "ts", MODULE, render_typescript, read_tokens)
