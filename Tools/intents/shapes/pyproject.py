"""A pyproject.toml with multi-line arrays, comments and an array of tables."""

from ..readers import read_toml
from ..tree import KEY, PARENT, Kind, Node, Shape, Slot
from ..words import COMPONENTS, NUMBERS, PEOPLE, STAGES, SUBJECTS, words

PACKAGES = words("""
    alembic anyio arrow attrs babel boto3 celery click coverage django fastapi flask httpx hypothesis jinja2 lxml numpy
    orjson pandas pillow psycopg pydantic pytest redis requests rich scipy sphinx sqlalchemy tenacity typer uvicorn
""")
RELEASES = words("1.0 1.4 2.0 2.7 3.1 4.2")
REQUIREMENT = Kind("requirement", PACKAGES, {"release": RELEASES})
PINNED_REQUIREMENT = Kind("pinned requirement", PACKAGES, {"release": RELEASES, "owner": PEOPLE})
REQUIREMENTS = Slot([REQUIREMENT, REQUIREMENT, PINNED_REQUIREMENT], 2, 3)
EXTRA = Kind("extra", SUBJECTS, slots={"requirements": REQUIREMENTS}, operations=PARENT)
OPTION = Kind("option", words("jobs line-length max-depth timeout"), {"value": NUMBERS}, operations=KEY, is_key=True)
TOOL = Kind("tool", COMPONENTS, slots={"options": Slot([OPTION], 1, 3)})
OVERRIDE = Kind("override", SUBJECTS, {"strict": ("true", "false"), "stage": STAGES})
PROJECT = Kind(
    "project",
    slots={
        "requirements": REQUIREMENTS,
        "extras": Slot([EXTRA], 1, 2),
        "tools": Slot([TOOL], 1, 2),
        "overrides": Slot([OVERRIDE], 1, 3),
    },
)


def render_array(key: str, requirements: list[Node]) -> str:
    templates = {REQUIREMENT: '    "{name}>={release}",\n', PINNED_REQUIREMENT: '    "{name}=={release}",  # {owner}\n'}
    return f"{key} = [\n{''.join(each.fill(templates[each.kind]) for each in requirements)}]\n"


def render_tool(tool: Node) -> str:
    options = "".join(option.fill("{name} = {value}\n") for option in tool["options"])
    return tool.fill("# Settings for the {name} plugin.\n[tool.{name}]\n") + options


def render(root: Node) -> str:
    extras = "".join(render_array(extra.fill("{name}"), extra["requirements"]) for extra in root["extras"])
    override = '[[tool.mypy.overrides]]\nstrict = {strict}\nmodule = "shop.{name}"\nprofile = "{stage}"\n'
    tables = [
        '[project]\nname = "shop"\nversion = "1.2.0"\n' + render_array("dependencies", root["requirements"]),
        "[project.optional-dependencies]\n" + extras,
        *map(render_tool, root["tools"]),
        *(each.fill(override) for each in root["overrides"]),
    ]
    return "\n".join(tables)


PYPROJECT = Shape("pyproject", "toml", PROJECT, render, read_toml)
