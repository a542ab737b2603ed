"""Copies whose value is a pydantic model or a dataclass."""

import asyncio
import copy as copying
import dataclasses
import datetime
import enum
import pickle
import random
import uuid
from typing import Annotated, Any, Literal

import pydantic
import pytest
from bare_python import run_bare
from moaiflow import AsyncHub, InvalidDocument, MergeRule
from pydantic import AliasChoices, AliasPath, BaseModel, ConfigDict, Field, RootModel, SecretStr
from pydantic.alias_generators import to_camel
from real_hub import SharedHubTests

NOON = "2026-01-05T12:00:00.000+00:00"


class Priority(enum.Enum):
    LOW = "low"
    HIGH = "high"


class Step(BaseModel):
    name: str
    done: bool = False
    due: datetime.datetime | None = None


class Usage(BaseModel):
    tokens: int = 0
    calls: int = 0


class Plan(BaseModel):
    title: str
    score: float = 0
    priority: Priority = Priority.LOW
    tags: set[str] = set()
    usage: Usage = Field(default_factory=Usage)
    steps: list[Step] = []
    archive: dict[str, Step] = {}


@dataclasses.dataclass
class PlainStep:
    name: str
    done: bool = False
    due: datetime.datetime | None = None


@dataclasses.dataclass
class PlainUsage:
    tokens: int = 0
    calls: int = 0


@dataclasses.dataclass
class PlainPlan:
    title: str
    score: float = 0
    priority: Priority = Priority.LOW
    tags: set[str] = dataclasses.field(default_factory=set)
    usage: PlainUsage = dataclasses.field(default_factory=PlainUsage)
    steps: list[PlainStep] = dataclasses.field(default_factory=list)
    archive: dict[str, PlainStep] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Tree:
    children: "list[Tree]"
    point: tuple[int, float] = (0, 0.0)
    owners: dict[uuid.UUID, frozenset[int]] | None = None
    counts: dict[int, Literal["a", 1]] | None = None
    either: PlainUsage | PlainStep | None = None
    extra: Any = None


def step(name, **fields):
    return {"name": name, "note": f"about {name}", **fields}


class TypedCase(SharedHubTests):
    def open(self, model, stored=None):
        self.key = uuid.uuid4().hex
        if stored is not None:
            self.bob.state.merge(self.key, stored)
        copy = self.alice.state.copy(self.key, model)
        self.addCleanup(copy.close)
        return copy

    def stored(self, copy):
        copy.flush()
        return self.swarm.state.value(self.key)

    def assert_stored(self, copy, expected):
        """`repr` tells 2 from 2.0."""
        def ordered(value):
            if isinstance(value, dict):
                return {name: ordered(value[name]) for name in sorted(value)}
            return list(map(ordered, value)) if isinstance(value, list) else value

        self.assertEqual(repr(ordered(self.stored(copy))), repr(ordered(expected)))


class PydanticTests(TypedCase):
    Plan = Plan
    Step = Step

    @staticmethod
    def replaced(instance, **fields):
        return instance.model_copy(update=fields)

    def test_an_edit_sends_only_what_the_program_changed(self):
        stored = {
            "title": "a", "score": 2, "tags": ["z", "a", "m"], "usage": {"tokens": 1.0, "cost": 3},
            "steps": [step("one", due=NOON)], "other": {"deep": [1]}}
        copy = self.open(self.Plan, stored)
        self.assertEqual(copy.value.steps[0].due, datetime.datetime(2026, 1, 5, 12, tzinfo=datetime.timezone.utc))
        revision = self.swarm.state.read(self.key).revision
        with copy.edit() as draft:
            draft.value = copying.deepcopy(draft.value)
            draft.value.score = 2.0
        copy.flush()
        self.assertEqual(self.swarm.state.read(self.key).revision, revision)
        with copy.edit() as draft:
            draft.value.priority = Priority.HIGH
            draft.value.tags ^= {"a", "b"}
            draft.value.usage.calls += 1
            draft.value.steps[0].done = True
        self.assertTrue(draft.value.steps[0].done)
        self.assert_stored(copy, stored | {
            "priority": "high", "tags": ["z", "m", "b"], "usage": {"tokens": 1.0, "cost": 3, "calls": 1},
            "steps": [step("one", due=NOON, done=True)]})

    def test_unknown_fields_follow_their_item(self):
        copy = self.open(self.Plan, {"title": "a", "steps": [step(name) for name in "abcd"]})
        with copy.edit() as draft:
            steps = draft.value.steps
            draft.value.archive["old"] = steps.pop(0)
            steps.reverse()
            steps[0].name = "D"
            steps[1] = self.replaced(steps[1], done=True)
            steps[2] = self.Step(name="new")
        self.assert_stored(copy, {"title": "a", "archive": {"old": step("a")}, "steps": [
            step("d") | {"name": "D"}, step("c", done=True), {"name": "new", "done": False, "due": None}]})

    def test_a_new_object_does_not_inherit_from_one_that_has_moved(self):
        copy = self.open(self.Plan, {"title": "a", "archive": {"current": step("a")}})
        with copy.edit() as draft:
            draft.value.steps.append(draft.value.archive["current"])
            draft.value.archive["current"] = self.Step(name="b")
        new = {"name": "b", "done": False, "due": None}
        self.assert_stored(copy, {"title": "a", "steps": [step("a")], "archive": {"current": new}})

    def test_similar_items_are_told_apart_despite_another_spelling(self):
        steps = [{"name": "a", "note": 0, "due": NOON}, {"name": "a", "note": 1, "done": False}]
        copy = self.open(self.Plan, {"title": "a", "steps": steps})
        with copy.edit() as draft:
            draft.value.steps.reverse()
            draft.value.steps[1].done = True
        self.assert_stored(copy, {"title": "a", "steps": [steps[1], steps[0] | {"done": True}]})

    def test_random_list_edits_match_the_same_edits_of_plain_json(self):
        generator = random.Random(1)
        # Only their unknown fields tell these items apart.
        expected = [{"name": "same", "note": number} for number in range(6)]
        copy = self.open(self.Plan, {"title": "a", "steps": expected})
        for number in range(40):
            with copy.edit() as draft:
                steps = draft.value.steps
                for _ in range(3):
                    source = generator.randrange(len(steps))
                    target = generator.randrange(len(steps))
                    steps.insert(target, steps.pop(source))
                    expected.insert(target, expected.pop(source))
                if number % 10 == 0:
                    del steps[source], expected[source]
                    steps.insert(target, self.Step(name=str(number)))
                    expected.insert(target, {"name": str(number), "done": False, "due": None})
                elif number % 3 == 0:
                    steps[source].done = not steps[source].done
                    expected[source]["done"] = steps[source].done
        self.assert_stored(copy, {"title": "a", "steps": expected})

    def test_agents_can_create_a_document_at_the_same_time(self):
        copy = self.open(self.Plan)
        with self.assertRaisesRegex(InvalidDocument, "/title: .*required"):
            _ = copy.value
        with self.bob.state.copy(self.key, self.Plan) as other, copy.edit() as draft:
            draft.value = self.Plan(title="a")
            draft.value.usage.tokens = 5
            with other.edit() as theirs:
                theirs.value = self.Plan(title="a", tags={"x"})
                theirs.value.usage.calls = 1
            other.flush()
        self.assert_stored(copy, {"title": "a", "tags": ["x"], "usage": {"tokens": 5, "calls": 1}})

    def test_an_invalid_assignment_sends_nothing(self):
        copy = self.open(self.Plan, {"title": "a"})
        invalid = [
            ("title", 5), ("title", None), ("score", "2"), ("score", float("nan")), ("priority", "urgent"),
            ("steps", [1]), ("usage", object())]
        for name, value in invalid:
            with self.subTest(value), self.assertRaisesRegex(InvalidDocument, "was discarded"), copy.edit() as draft:
                draft.value.tags.add("lost")
                setattr(draft.value, name, value)
        with self.assertRaisesRegex(InvalidDocument, "draft.value is a dict"), copy.edit() as draft:
            draft.value = {"title": "b"}
        copy.value.tags.add("no effect")
        self.assertEqual(copy.value.tags, set())
        self.assert_stored(copy, {"title": "a"})

    def test_a_stored_value_that_does_not_fit_is_reported_and_can_be_repaired(self):
        copy = self.open(self.Plan, {"title": "a", "steps": [step("a")], "other": 1})
        self.bob.state.edit(self.key, {"op": "set", "path": "/steps/0/done", "value": "maybe"})
        copy.flush()
        with self.assertRaisesRegex(InvalidDocument, f"{self.key} is not a valid .*/steps/0/done") as caught:
            _ = copy.value
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).value["other"], 1)
        with self.assertRaises(InvalidDocument), copy.edit() as draft:
            draft.value.title = "b"
        with copy.edit() as draft:
            draft.value = self.Plan(title="a", steps=[self.Step(name="a", done=True)])
        self.assert_stored(copy, {"title": "a", "steps": [step("a", done=True)], "other": 1})

    def test_the_async_client_has_typed_copies(self):
        async def rename():
            async with AsyncHub(f"http://127.0.0.1:{self.shared.port}") as hub:
                other = await hub.swarm().join("carol").state.copy(self.key, self.Plan)
                with other.edit() as draft:
                    draft.value.title += "b"

        copy = self.open(self.Plan, {"title": "a", "other": 1})
        asyncio.run(rename())
        self.assert_stored(copy, {"title": "ab", "other": 1})


class DataclassTests(PydanticTests):
    Plan = PlainPlan
    Step = PlainStep
    replaced = staticmethod(dataclasses.replace)

    def test_other_field_types(self):
        owner = uuid.uuid4()
        stored = {
            "children": [{"children": [], "note": 1}], "point": [1, 2], "owners": {str(owner).upper(): [2, 1]},
            "counts": {"7": "a"}, "either": {"name": "a"}, "extra": {"a": [1]}}
        copy = self.open(Tree, stored)
        self.assertEqual(copy.value, Tree([Tree([])], (1, 2.0), {owner: {1, 2}}, {7: "a"}, PlainStep("a"), {"a": [1]}))
        with copy.edit() as draft:
            draft.value.children[0].children.append(Tree([], counts={1: 1}))
            draft.value.owners[owner] |= {3}
            draft.value.extra["a"].append(2)
        child = {"children": [], "point": [0, 0.0], "owners": None, "counts": {"1": 1}, "either": None, "extra": None}
        self.assert_stored(copy, stored | {
            "children": [{"children": [child], "note": 1, "point": [0, 0.0]}],
            "owners": {str(owner).upper(): [2, 1, 3]}, "extra": {"a": [1, 2]}})

    def test_an_unsupported_type_is_refused_when_the_copy_opens(self):
        with self.assertRaisesRegex(TypeError, "field of type <class 'bytes'>; use a pydantic model"):
            self.alice.state.copy("k", dataclasses.make_dataclass("Blob", [("data", bytes)]))
        with self.assertRaisesRegex(TypeError, "a pydantic 2 model or a dataclass, not dict"):
            self.alice.state.copy("k", dict)

    def test_it_needs_no_other_package(self):
        program = f"""
import dataclasses, moaiflow
Note = dataclasses.make_dataclass("Note", [("text", str)])
with moaiflow.Hub("http://127.0.0.1:{self.shared.port}").swarm().join("ann").state.copy("note", Note) as copy:
    with copy.edit() as draft:
        draft.value = Note("a")
"""
        done = run_bare(program)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.swarm.state.value("note"), {"text": "a"})


class PydanticFeatureTests(TypedCase):
    def test_a_field_keeps_the_alias_under_which_it_is_stored(self):
        class Aliased(BaseModel):
            model_config = ConfigDict(alias_generator=to_camel, populate_by_name=True)
            first_name: str = ""
            last_name: str = ""
            city: str = Field("", validation_alias=AliasChoices("town", "place"), serialization_alias="CITY")
            land: str = Field("", validation_alias="country", serialization_alias="LAND")

            @pydantic.computed_field
            def initial(self) -> str:
                return self.first_name[:1]

        copy = self.open(Aliased, {"first_name": "a", "place": "b"})
        with copy.edit() as draft:
            draft.value = Aliased(firstName="A", lastName="B", town="C", country="D")
        self.assert_stored(copy, {"first_name": "A", "lastName": "B", "place": "C", "country": "D"})

    def test_defaults_that_vary_are_stored_only_in_a_value_that_the_program_has_made(self):
        class Run(BaseModel):
            id: uuid.UUID = Field(default_factory=uuid.uuid4)
            day: datetime.date = Field(default_factory=lambda: datetime.date(2026, 1, 5))
            usage: Usage = Usage(tokens=7)

        copy = self.open(Run)
        with copy.edit() as draft:
            draft.value.usage.calls = 1
        self.assert_stored(copy, {"usage": {"tokens": 7, "calls": 1}})
        run = Run()
        with copy.edit() as draft:
            draft.value.id = run.id
        self.assertEqual(copy.value.id, run.id)

    def test_a_member_of_a_union_keeps_its_tag_and_does_not_inherit_unknown_fields(self):
        class Cat(BaseModel):
            kind: Literal["cat"] = "cat"
            age: int = 0

        class Dog(BaseModel):
            kind: Literal["dog"] = "dog"

        class Home(BaseModel):
            pet: Cat | Dog = Field(Cat(), discriminator="kind")

        copy = self.open(Home)
        with copy.edit() as draft:
            draft.value.pet.age = 3
        self.assert_stored(copy, {"pet": {"kind": "cat", "age": 3}})
        copy = self.open(Home, {"pet": {"kind": "cat", "age": 3, "lives": 9}})
        with copy.edit() as draft:
            draft.value.pet = Dog()
        self.assert_stored(copy, {"pet": {"kind": "dog"}})

    def test_a_new_document_has_the_defaults_that_select_a_member_of_a_union(self):
        class Other(BaseModel):
            size: int = 0

        class Holder(BaseModel):
            part: Usage | Other

        copy = self.open(Holder)
        with copy.edit() as draft:
            draft.value = Holder(part=Other())
        self.assert_stored(copy, {"part": {"size": 0}})

    def test_a_validator_that_sorts_a_list_does_not_mix_up_its_items(self):
        class Sorted(BaseModel):
            steps: Annotated[list[Step], pydantic.AfterValidator(lambda steps: sorted(steps, key=lambda s: s.name))]

        copy = self.open(Sorted, {"steps": [step("c"), step("a", due=NOON), step("b")]})
        with copy.edit() as draft:
            draft.value.steps[0].done = True
        self.assert_stored(copy, {"steps": [step("c"), step("a", due=NOON, done=True), step("b")]})
        with copy.edit() as draft:
            del draft.value.steps[0]
        self.assertCountEqual(self.stored(copy)["steps"], [step("b"), step("c")])

    def test_a_key_decides_whether_a_new_object_is_the_same_item(self):
        class Keyed(BaseModel):
            steps: Annotated[list[Step], MergeRule(key="name")] | None

        copy = self.open(Keyed, {"steps": [step("a", done=True), step("b", done=True, due=NOON)]})
        with copy.edit() as draft:
            draft.value.steps = [Step(name="b"), Step(name="c", done=True)]
        self.assert_stored(
            copy, {"steps": [step("b", done=False, due=None), {"name": "c", "done": True, "due": None}]})

    def test_frozen_strict_and_root_models(self):
        class Frozen(BaseModel, frozen=True, strict=True):
            times: frozenset[datetime.datetime]

        times = [NOON.replace("05", day) for day in ("09", "01", "05")]
        copy = self.open(RootModel[dict[str, Frozen]], {"a": {"times": times, "note": 1}})
        with copy.edit() as draft:
            old = draft.value.root["a"].times
            draft.value.root["a"] = Frozen(times=old - {min(old)})
        self.assert_stored(copy, {"a": {"times": [times[0], times[2]], "note": 1}})

    def test_constraints_and_extra_fields(self):
        class Closed(BaseModel, extra="forbid"):
            count: int = Field(0, ge=0)

        class Open(BaseModel, extra="allow"):
            pass

        copy = self.open(Closed, {"other": 1})
        with self.assertRaisesRegex(InvalidDocument, "/other: Extra inputs"):
            _ = copy.value
        with copy.edit() as draft:
            draft.value = Closed(count=1)
        with self.assertRaisesRegex(InvalidDocument, "/count: .* greater than or equal to 0"), copy.edit() as draft:
            draft.value.count -= 2
        self.assert_stored(copy, {"count": 1})
        copy = self.open(Open, {"a": 1, "b": 2})
        with copy.edit() as draft:
            del draft.value.a
            draft.value.c = 3
        self.assert_stored(copy, {"b": 2, "c": 3})

    def test_fields_that_cannot_be_written_back_are_refused(self):
        nested = Annotated[str, Field(validation_alias=AliasPath("b", 0))]
        for message, field in [("asterisks", SecretStr), ("AliasPath", nested)]:
            copy = self.open(pydantic.create_model("Model", a=(field, ...)), {"a": "x", "b": ["x"]})
            with pytest.raises(TypeError, match=message), copy.edit() as draft:
                _ = draft.value
