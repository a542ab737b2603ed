"""Turns a model and the merge rules in its annotations into a key policy, and adds a policy to a swarm's list."""

from __future__ import annotations

import importlib
import math
import re
from dataclasses import KW_ONLY, dataclass
from typing import Any, Literal, cast, get_args

from ._documents import _Format
from ._models import JSON
from ._patches import _escape_segment
from .types import Policy

_RuleName = Literal["last", "sum", "set", "whole", "lines", "text"]
# Carries a rule through pydantic's schema generation, which resolves aliases, generics and nested types.
_RULE_KEYWORD = "x-moaiflow-merge"
_NAMED_SCHEMAS = ("$defs", "properties", "patternProperties")
_NESTED_SCHEMAS = (
    "anyOf", "oneOf", "allOf", "not", "items", "prefixItems", "additionalProperties", "propertyNames", "contentSchema")
# pydantic emits its own names for the constraints of a union, and for those that follow a validator.
_CONSTRAINT_KEYWORDS = {
    "ge": "minimum", "gt": "exclusiveMinimum", "le": "maximum", "lt": "exclusiveMaximum", "multiple_of": "multipleOf",
    "max_digits": "x-max_digits", "decimal_places": "x-decimal_places"}


@dataclass(frozen=True)
class MergeRule:
    """Says how concurrent edits of a field merge, as in `tokens: Annotated[int, MergeRule("sum")]`. See `policy_for`.

    With "last", the later write wins. With "sum", the changes of a number add up. With "set", a list is unordered and
    unique. With "whole", the parts of a value do not merge. `MergeRule(key="name")` matches a list's items by a field.
    With "text", a string merges by characters when copies edit it, so that several authors can type into it.

    With "lines", a merge that would have to guess is a conflict, in this field and in all its parts.
    `MergeRule(format="yaml")` names the format of a text, and `MergeRule("lines", format="yaml")` does both.
    """

    name: _RuleName | None = None
    _: KW_ONLY
    # The field's name in the stored value, which is its alias if it has one.
    key: str | None = None
    format: _Format | None = None

    def __post_init__(self) -> None:
        if self.format is not None:
            if self.format not in get_args(_Format):
                raise ValueError(f"a format is one of {', '.join(get_args(_Format))}, not {self.format!r}")
            is_valid = self.name in (None, "lines") and self.key is None
        elif self.key is not None:
            is_valid = self.name is None and isinstance(self.key, str)
        else:
            is_valid = self.name in get_args(_RuleName)
        if not is_valid:
            raise ValueError(
                'a merge rule is "last", "sum", "set", "whole", "lines", "text", key="FIELD" or format="NAME", '
                f"not {self!r}")

    def _to_json(self) -> JSON:
        if self.format is None:
            return self.name or {"key": self.key}
        return {"format": self.format, "lines": True} if self.name else {"format": self.format}

    def __get_pydantic_core_schema__(self, source: Any, handler: Any) -> dict[str, Any]:
        # pydantic adds the rule to this schema's metadata, which a recursive model shares with all its other uses.
        schema = handler(source)
        metadata = schema.get("metadata", {})
        return {**schema, "metadata": {name: list(x) if isinstance(x, list) else x for name, x in metadata.items()}}

    def __get_pydantic_json_schema__(self, schema: Any, handler: Any) -> dict[str, JSON]:
        generated: dict[str, JSON] = handler(schema)
        # The model's other schemas, such as the one in a tool's definition, stay as they are.
        if not isinstance(handler.generate_json_schema, _PolicySchemas):
            return generated
        rule = self._to_json()
        earlier = generated.get(_RULE_KEYWORD, rule)
        # A later rule replaces an earlier one, but "lines" looks as if it added to it.
        if earlier != rule and "lines" in (earlier, rule):
            raise TypeError(
                f"a field cannot have both the merge rules {earlier!r} and {rule!r}; give the rule lines to an "
                'enclosing field, or use MergeRule("lines", format="NAME")')
        return generated | {_RULE_KEYWORD: rule}


def policy_for(pattern: str, model: type[Any]) -> Policy:
    """Returns the policy that gives keys the schema and the `MergeRule` annotations of a model. It needs pydantic 2.

    `model` is a pydantic model or a dataclass. A `set` field merges as a set. Pass the result to `Swarm.set_policy`.

    Raises:
        TypeError: A rule does not fit its field, or a policy cannot express it.
    """
    try:
        pydantic = importlib.import_module("pydantic")
        generator = importlib.import_module("pydantic.json_schema").GenerateJsonSchema
    except ImportError as error:
        raise ImportError(f"policy_for needs pydantic 2 ({error}); run: pip install 'pydantic>=2'") from error
    # The validation schema describes the values that the model can read, so fields with defaults may be absent.
    schema = pydantic.TypeAdapter(model).json_schema(
        mode="validation", schema_generator=type("Generator", (_PolicySchemas, generator), {}))
    rules = _RuleFinder(model.__name__, schema).rules()
    return cast(Policy, {"pattern": pattern, "merge": rules, "schema": _standard_schema(schema)})


class _PolicySchemas:
    """A mixin for pydantic's schema generator, where the usual schema would refuse values that the model reads."""

    def tagged_union_schema(self, schema: Any) -> dict[str, JSON]:
        generated: dict[str, JSON] = cast(Any, super()).tagged_union_schema(schema)
        # If a function selects the member, a value can fit the schemas of several members.
        if callable(schema["discriminator"]) and "oneOf" in generated:
            generated["anyOf"] = generated.pop("oneOf")
        return generated


class _RuleFinder:
    def __init__(self, model: str, schema: dict[str, JSON]) -> None:
        self._model = model
        self._root = schema
        # The definitions that enclose the current path, and those that were found inside themselves.
        self._enclosing: list[str] = []
        self._recursive: set[str] = set()
        self._annotated: list[str] = []
        self._keyed: set[str] = set()

    def rules(self) -> dict[str, JSON]:
        return {path: rule for path, rule in self._find(self._root, "").items() if rule is not None}

    def _find(self, schema: JSON, path: str) -> dict[str, JSON]:
        """Returns every path that the schema declares, with its rule or None."""
        if not isinstance(schema, dict) or schema.get("type") == "null":
            return {}
        rule = schema.get(_RULE_KEYWORD)
        if rule is None:
            return {path: "set"} if schema.get("uniqueItems") else self._find_inside(schema, path)
        self._check(rule, schema, path)
        self._annotated.append(path)
        if rule == "lines":
            return self._find_below_lines(schema, path)
        if not _is_key_rule(rule):
            return {path: rule}
        # Only the items of a keyed list merge further.
        self._keyed.add(path)
        return self._find_inside(schema, path) | {path: rule}

    def _find_below_lines(self, schema: dict[str, JSON], path: str) -> dict[str, JSON]:
        found = self._find(schema | {_RULE_KEYWORD: None}, path)
        own = found.get(path)
        if isinstance(own, dict):
            raise self._error(path, "its type has another rule", 'give "lines" to an enclosing field')
        # The other named rules never guess, so they need no "lines".
        return found | {path: own or "lines"}

    def _find_inside(self, schema: dict[str, JSON], path: str) -> dict[str, JSON]:
        if "$ref" in schema:
            return self._find_in_definition(schema["$ref"], path)
        if choices := _schema_choices(schema):
            return self._combine([self._find(choice, path) for choice in choices])
        count = len(self._annotated)
        found = self._find_in_parts(schema, path)
        if schema.get("type") != "array" or path in self._keyed or self._has_item_ids(schema):
            return found | {path: None}
        if len(self._annotated) > count:
            raise self._error(
                self._annotated[count], "the hub cannot tell the items of its list apart",
                'give the items an id field, or give the list MergeRule(key="FIELD")')
        return {path: None}

    def _has_item_ids(self, schema: dict[str, JSON]) -> bool:
        return all("id" in item.get("properties", ()) for item in self._variants(schema.get("items")))

    def _find_in_parts(self, schema: dict[str, JSON], path: str) -> dict[str, JSON]:
        named = [*schema.get("properties", {}).items(), *enumerate(schema.get("prefixItems", []))]
        others = [schema.get("items"), schema.get("additionalProperties")]
        others += schema.get("patternProperties", {}).values()
        found = self._combine([self._find(other, f"{path}/*") for other in others])
        if named and any(found.values()):
            raise self._error(path, "its rules for extra fields would also apply to its named fields", "use a dict")
        for name, part in named:
            inner = self._find(part, f"{path}/{_escape_segment(str(name))}")
            if name == "*" and any(inner.values()):
                raise self._error(path, "a rule for its field * would apply to all fields", "rename the field")
            found |= inner
        return found

    def _find_in_definition(self, reference: str, path: str) -> dict[str, JSON]:
        if reference in self._enclosing:
            self._recursive.add(reference)
            return {}
        count = len(self._annotated)
        self._enclosing.append(reference)
        found = self._find(self._definition(reference), path)
        self._enclosing.pop()
        if reference in self._recursive and len(self._annotated) > count:
            name = reference.rpartition("/")[2]
            raise self._error(
                self._annotated[count], f"{name} contains itself, so the rule has no fixed path",
                "remove the rule, or move its field to a model that is not recursive")
        self._recursive.discard(reference)
        return found

    def _combine(self, choices: list[dict[str, JSON]]) -> dict[str, JSON]:
        found: dict[str, JSON] = {}
        for choice in choices:
            for path, rule in choice.items():
                if found.setdefault(path, rule) != rule:
                    raise self._error(
                        path, "the members of a union merge it differently",
                        'give it one rule in all of them, or give the union MergeRule("whole")')
        return found

    def _check(self, rule: JSON, schema: dict[str, JSON], path: str) -> None:
        variants = self._variants(schema)
        kinds = {variant.get("type") for variant in variants}
        if rule == "sum" and not kinds <= {"integer", "number"}:
            raise self._error(path, "only numbers add up", "make it an int or a float")
        if rule == "sum" and schema.get("default"):
            raise self._error(path, "each agent's first edit would add the default again", "make the default 0")
        if isinstance(rule, dict) and "format" in rule and kinds != {"string"}:
            raise self._error(path, "only texts have a format", "make it a str, or remove the rule")
        if rule == "text" and kinds != {"string"}:
            raise self._error(path, "only strings merge by characters", "make it a str, or remove the rule")
        if (rule == "set" or _is_key_rule(rule)) and kinds != {"array"}:
            raise self._error(path, "its rule is for lists", "make it a list, or remove the rule")
        if _is_key_rule(rule):
            for item in (item for variant in variants for item in self._variants(variant.get("items", {}))):
                if rule["key"] not in (names := item.get("properties", [rule["key"]])):
                    raise self._error(path, f"its items store no field {rule['key']}", f"use one of {', '.join(names)}")

    def _variants(self, schema: JSON, visited: tuple[str, ...] = ()) -> list[dict[str, JSON]]:
        """The members of a union, without None."""
        if not isinstance(schema, dict):
            return [{}]
        if reference := schema.get("$ref"):
            return [] if reference in visited else self._variants(self._definition(reference), (*visited, reference))
        if choices := _schema_choices(schema):
            return [variant for choice in choices for variant in self._variants(choice, visited)]
        return [] if schema.get("type") == "null" else [schema]

    def _definition(self, reference: str) -> JSON:
        return self._root.get("$defs", {}).get(reference.removeprefix("#/$defs/"), {})

    def _error(self, path: str, problem: str, advice: str) -> TypeError:
        return TypeError(f"{self._model} cannot have a merge rule at {path or 'its root'}, because {problem}; {advice}")


def _is_key_rule(rule: JSON) -> bool:
    return isinstance(rule, dict) and "key" in rule


def _schema_choices(schema: dict[str, JSON]) -> list[JSON]:
    return [choice for keyword in ("anyOf", "oneOf", "allOf") for choice in schema.get(keyword, [])]


def _standard_schema(schema: JSON) -> JSON:
    """Removes the merge rules, and corrects the parts of pydantic's output that are not JSON Schema."""
    if not isinstance(schema, dict):
        return list(map(_standard_schema, schema)) if isinstance(schema, list) else schema
    standard = {}
    for name, part in schema.items():
        if name in _NAMED_SCHEMAS:
            standard[name] = {field: _standard_schema(each) for field, each in part.items()}
        elif name in _NESTED_SCHEMAS:
            standard[name] = _standard_schema(part)
        elif name in _CONSTRAINT_KEYWORDS:
            keyword = _CONSTRAINT_KEYWORDS[name]
            # JSON Schema has no bounds for dates or digits, so only the model checks them.
            is_expressible = keyword not in schema and isinstance(part, (int, float))
            standard[keyword if is_expressible else f"x-{name}"] = part
        elif name != _RULE_KEYWORD and (name != "default" or _is_finite(part)):
            standard[name] = part
    return standard


def _is_finite(value: JSON) -> bool:
    if isinstance(value, (dict, list)):
        return all(map(_is_finite, value.values() if isinstance(value, dict) else value))
    return not isinstance(value, float) or math.isfinite(value)


def _with_policy(policies: list[Policy], policy: Policy) -> list[Policy]:
    """A key uses its first matching policy, so the policy must come before any whose pattern covers its own."""
    pattern = policy["pattern"]
    others = [each for each in policies if each["pattern"] != pattern]
    covering = (index for index, each in enumerate(policies) if _covers_pattern(each["pattern"], pattern))
    index = next(covering, len(others))
    return [*others[:index], policy, *others[index:]]


def _covers_pattern(broad: str, narrow: str) -> bool:
    return re.fullmatch(".*".join(map(re.escape, re.split(r"\*+", broad))), narrow, re.DOTALL) is not None
