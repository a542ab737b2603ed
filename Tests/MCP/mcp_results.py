"""Checks MCP results against their tools' `outputSchema`, because MCP clients discard a result that does not fit.

Needs only the standard library, like the scripts that use it.
"""

TYPES = {
    "object": (dict,), "array": (list,), "string": (str,), "integer": (int,), "number": (int, float),
    "boolean": (bool,), "null": (type(None),),
}
KEYWORDS = {"anyOf", "type", "enum", "required", "properties", "items", "description"}


def violations(value, schema, place=""):
    """Yields each way in which the value breaks the schema."""
    assert schema.keys() <= KEYWORDS, f"add {schema.keys() - KEYWORDS} to this check"
    branches = [list(violations(value, branch, place)) for branch in schema.get("anyOf", [])]
    if branches and all(branches):
        yield from branches[0]
    if "type" in schema and type(value) not in TYPES[schema["type"]]:
        yield f"{place} is {value!r:.100}, but must have the type {schema['type']}"
    if value not in schema.get("enum", [value]):
        yield f"{place} is {value!r:.100}, but must be one of {schema['enum']}"
    if isinstance(value, dict):
        yield from (f"{place}/{name} is missing" for name in schema.get("required", []) if name not in value)
        for name, inner in schema.get("properties", {}).items():
            if name in value:
                yield from violations(value[name], inner, f"{place}/{name}")
    elif isinstance(value, list) and "items" in schema:
        for index, item in enumerate(value):
            yield from violations(item, schema["items"], f"{place}/{index}")


class OutputSchemas:
    """The schemas of one program's tools."""

    def __init__(self):
        self.by_tool = {}

    def check(self, params, result, list_tools):
        """Checks the result of a `tools/call`. Calls `list_tools` if the tool's schema is not known yet."""
        if result.get("isError"):
            return
        if params["name"] not in self.by_tool:
            self.by_tool |= {tool["name"]: tool["outputSchema"] for tool in list_tools()["tools"]}
        found = list(violations(result["structuredContent"], self.by_tool[params["name"]]))
        assert not found, f"the result of {params!r:.300} breaks its outputSchema: {found[:10]}"
