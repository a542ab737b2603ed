"""A typed value means the same in every way of writing and reading it, or a warning names the field."""

import collections
import dataclasses
import datetime
import logging
import random
import re
from collections.abc import Iterable
from decimal import Decimal
from typing import Annotated, Any

import pydantic
import pytest
from generated_models import NOON, ModelGenerator
from moaiflow import DocumentWrite, Edit, InvalidDocument, MergeRule, SchemaViolation, policy_for
from moaiflow._typed.policy_schemas import _PLAIN_KEYWORDS
from pydantic import AfterValidator, AliasPath, BaseModel, ConfigDict, Field, PlainSerializer, SecretStr, create_model
from real_hub import SharedHubTests, together
from typing_extensions import TypedDict


class Person(BaseModel):
    full_name: str = Field("", serialization_alias="fullName")


class Renamed(TypedDict):
    a: Annotated[int, Field(serialization_alias="b")]


class Cat(BaseModel):
    name: str


class Dog(BaseModel):
    name: str


class RoundTripCase(SharedHubTests):
    def setUp(self):
        super().setUp()
        self.warnings = []
        handler = logging.Handler()
        handler.emit = lambda record: self.warnings.append(record.getMessage())
        logging.getLogger("moaiflow").addHandler(handler)
        self.addCleanup(logging.getLogger("moaiflow").removeHandler, handler)


class GeneratedModelTests(RoundTripCase):
    def check(self, seed):
        kind = ModelGenerator(random.Random(seed)).model()
        model, state, key = kind.hint, self.alice.state, f"model/{seed}"
        self.swarm.set_policy(policy_for("model/*", model))
        self.warnings.clear()
        first = kind.make()
        with state.copy(key, model, initial=first) as copy:
            self.assertEqual(copy.value, first)

            def assign(value):
                with copy.edit() as draft:
                    draft.value = value

            for write in (
                assign, lambda value: state.merge(key, value, base=state.read(key)),
                lambda value: state.edit(key, Edit.set("", value), base=state.read(key)),
                lambda value: state.set(key, value, replace=True), assign,
            ):
                value = kind.make()
                write(value)
                copy.flush()
                self.assertEqual(copy.value, value)
        state.delete(key)
        self.assertEqual(self.warnings, [])

    def check_all(self, seeds):
        for seed in seeds:
            with self.subTest(seed=seed):
                self.check(seed)

    def test_a_policy_accepts_what_its_model_writes_and_a_copy_reads_it_back(self):
        self.check_all(range(25))

    @pytest.mark.slow
    def test_many_more_models(self):
        self.check_all(range(25, 200))


class WarningTests(RoundTripCase):
    def test_a_field_that_cannot_be_read_back_is_named_before_any_write(self):
        cases = {
            "left out": (int, Field(0, exclude=True), {}), r"\*\*\*": (SecretStr, ..., {}),
            "AliasPath": (int, Field(validation_alias=AliasPath("b", 0)), {}),
            "default None": (int, None, {}), "read as '2026": (str | datetime.datetime, ..., {}),
            "read as Cat": (Cat | Dog, ..., {}), "dGV4dA": (bytes, ..., {"ser_json_bytes": "base64"}),
            "123456": (Annotated[datetime.datetime, PlainSerializer(lambda time: int(time.timestamp()))], ..., {}),
            "cannot read": (list[Annotated[int, PlainSerializer(hex)]], ..., {}),
            "read as OrderedDict": (collections.OrderedDict[str, int], ..., {}), "used up": (Iterable[int], ..., {}),
            "written as 'b'": (Renamed, ..., {})}
        for problem, (hint, default, config) in cases.items():
            inner = create_model("Inner", __config__=ConfigDict(**config), a=(hint, default))
            model = create_model("Outer", fine=(int, 0), inner=(list[inner], []))
            with self.subTest(problem):
                self.warnings.clear()
                policy_for("k", model)
                self.alice.state.copy("k", model).close()
                self.assertEqual(len(self.warnings), 2, self.warnings)
                for warning in self.warnings:
                    self.assertRegex(warning, rf"^(Inner|Renamed)\.a may not be read back .*{problem}")

    def test_a_value_that_reads_back_differently_is_named_once(self):
        for write, change in (("merge", PlainSerializer), ("copy", AfterValidator)):
            model = create_model("Model", anything=(Any, None), count=(Annotated[int, change(lambda n: n + 1)], 0))
            self.warnings.clear()
            for number in range(2):
                value = model(anything=NOON, count=1)
                if write == "merge":
                    self.alice.state.merge(f"{write}{number}", value)
                    continue
                with self.alice.state.copy(f"{write}{number}", model) as copy, copy.edit() as draft:
                    draft.value = value
            self.assertEqual([each.split()[0] for each in self.warnings], ["Model.anything", "Model.count"])

    def test_a_validator_gets_no_invented_values(self):
        seen = []
        policy_for("k", create_model("Model", a=(Annotated[int, AfterValidator(seen.append)], ...)))
        self.assertEqual(seen, [])


class AliasTests(RoundTripCase):
    def test_every_write_of_state_uses_the_name_that_the_model_dumps(self):
        person, state = Person(full_name="Ann"), self.alice.state
        state.put("put", "a", person)
        state.batch([{"state_key": "plain", "value": {"a": person}}, DocumentWrite.merge("merge", {"a": person})])
        with state.copy("copy") as copy, copy.edit() as draft:
            draft.value["a"] = person
        self.alice.add_task(person)
        (lease,) = self.alice.claim()
        self.alice.complete(lease.token, writes=[{"state_key": "completion", "merge": {"a": person}}])
        self.assertEqual([value for _, value in self.swarm.state.items()], [{"a": {"fullName": "Ann"}}] * 5)
        self.assertEqual(lease.payload, {"fullName": "Ann"})

    def test_a_pydantic_dataclass_is_stored_like_a_plain_one(self):
        @pydantic.dataclasses.dataclass
        class Checked:
            time: datetime.datetime
            full_name: str = Field(alias="name")

        value = Checked(time=NOON, name="a")
        self.swarm.set_policy(policy_for("k", Checked))
        self.alice.state.set("k", value)
        self.assertEqual(self.swarm.state.value("k"), {"time": "2026-01-31T12:00:00+00:00", "full_name": "a"})
        with self.alice.state.copy("k", Checked) as copy:
            self.assertEqual(copy.value, value)

    def test_a_copy_reads_and_changes_a_field_under_its_stored_name(self):
        team = create_model("Team", teams=(dict[str, list[Cat | Person]], Field(serialization_alias="all")))
        self.swarm.set_policy(policy_for("k", team))
        self.alice.state.merge("k", {"all": {"a": [{"fullName": "Ann"}, {"full_name": "Bo"}, {"name": "Tom"}]}})
        with self.alice.state.copy("k", team) as copy, copy.edit() as draft:
            for person in draft.value.teams["a"][:2]:
                person.full_name += "!"
        self.assertEqual(
            self.swarm.state.value("k"), {"all": {"a": [{"fullName": "Ann!"}, {"full_name": "Bo!"}, {"name": "Tom"}]}})
        self.assertEqual(self.warnings, [])
        for invalid in ({}, {"all": 1}):
            with self.assertRaises(SchemaViolation):
                self.alice.state.set("k", invalid, replace=True)

    def test_two_names_that_meet_in_a_merge_are_reported_and_an_edit_sets_both(self):
        state = self.alice.state
        base = state.merge("k", {})
        with state.copy("k", Person) as copy:
            with copy.edit() as draft:
                draft.value.full_name = "Ann"
            copy.flush()
            state.merge("k", Person(full_name="Bo"), base=base)
            copy.flush()
            self.assertEqual(copy.value.full_name, "Ann")
            (warning,) = self.warnings
            self.assertRegex(warning, "^Person.full_name has different values under 'full_name' and 'fullName' in k")
            with copy.edit() as draft:
                draft.value.full_name = "Cy"
        self.assertEqual(state.value("k"), {"fullName": "Cy", "full_name": "Cy"})

    def test_a_name_that_another_field_reads_stays_with_that_field(self):
        model = create_model("Model", a=(int, Field(0, serialization_alias="b")), c=(int, Field(0, alias="b")))
        self.alice.state.merge("k", {"b": 1})
        with self.alice.state.copy("k", model) as copy:
            self.assertEqual((copy.value.a, copy.value.c), (0, 1))
        self.assertRegex(self.warnings[0], "^Model.a .* which another field reads")

    def test_a_merge_rule_covers_both_names_and_is_reported(self):
        model = create_model("Model", a=(Annotated[int, MergeRule("sum")], Field(0, serialization_alias="b")))
        self.assertEqual(policy_for("k", model)["merge"], {"/a": "sum", "/b": "sum"})
        self.alice.state.copy("k", model, initial=model()).close()
        self.assertEqual(self.swarm.state.value("k"), {"b": 0})
        self.assertEqual(len(self.warnings), 2)
        for warning in self.warnings:
            self.assertRegex(warning, "^Model.a .* a merge rule cannot combine")

    def test_an_excluded_field_can_refer_to_its_owner(self):
        value = create_model("Model", a=(int, 1), owner=(Any, Field(None, exclude=True)))()
        value.owner = value
        self.alice.state.set("k", value)
        self.assertEqual(self.swarm.state.value("k"), {"a": 1})

    def test_dataclasses_are_merged_as_their_copies_write_them(self):
        @dataclasses.dataclass
        class Plain:
            tags: set[str]
            cost: Decimal
            time: datetime.timedelta

        @pydantic.dataclasses.dataclass
        class Checked:
            full_name: str = Field(alias="name")

        for value in (Plain({"b", "a"}, Decimal("0.10"), datetime.timedelta(-400, 1.5)), Checked(name="a")):
            self.alice.state.merge(type(value).__name__, value)
            with self.alice.state.copy(type(value).__name__, type(value)) as copy:
                self.assertEqual(copy.value, value)


class SchemaTests(RoundTripCase):
    def test_the_hub_matches_a_pattern_as_the_model_does(self):
        texts = ["", "é", "e\u0301", "a-b", "٣", "²", "_", " ", "\x85", "\ufeff", "\x1c", "a\n", "\r", "]", "^", "😀"]
        sources = [
            r"^\w+$", r"^\W$", r"^[\w-]+$", r"^[^\W\d]$", r"^[\S\n]+$", r"^[\d^]$", r"^[\W^]$", r"^\D\s?$", r"^.$",
            r"(?s)^a.$", r"^[]a]$", r"^(?P<x>\U0001F600|\x5f){1,2}$"]
        for pattern in [*sources, r"^\pL\p{M}?$", *map(re.compile, sources), re.compile(r"^\w$", re.ASCII)]:
            model = create_model("Model", a=(list[Annotated[str, Field(pattern=pattern)]], ...))
            self.swarm.set_policy(policy_for("k", model))
            # The hub reports at most ten violations.
            for part in (texts[:8], texts[8:]):
                with self.subTest(pattern=pattern, texts=part):
                    expected = actual = set()
                    try:
                        model(a=part)
                    except pydantic.ValidationError as error:
                        expected = {f"/a/{each['loc'][1]}" for each in error.errors()}
                    try:
                        self.alice.state.set("k", {"a": part})
                    except SchemaViolation as error:
                        actual = {each["path"] for each in error.violations}
                    self.assertEqual(actual, expected)
                    self.alice.state.delete("k")

    def test_a_pattern_that_the_hub_cannot_check_is_named(self):
        for pattern in (r"\bé", "(?i)a", r"\p{Greek}", "[[:alpha:]]", "[a-z&&b]", re.compile(r"(a)\1|(?<=a)b")):
            self.warnings.clear()
            policy = policy_for("k", create_model("Model", a=(str, Field(pattern=pattern))))
            self.assertNotIn("pattern", policy["schema"]["properties"]["a"])
            self.assertRegex(self.warnings[0], "does not check the pattern of Model.a")

    def test_the_hub_knows_the_keywords_that_a_policy_keeps(self):
        for keyword in _PLAIN_KEYWORDS:
            try:
                self.swarm.set_policy({"pattern": keyword, "schema": {keyword: None}})
            except Exception as error:  # noqa: BLE001, because None suits few keywords
                self.assertNotIn("not supported", str(error))

    def test_the_schema_still_rejects_what_the_model_neither_reads_nor_writes(self):
        stamp = Annotated[datetime.datetime, PlainSerializer(datetime.datetime.timestamp, return_type=float)]
        self.swarm.set_policy(policy_for("k", create_model("Model", time=(stamp, ...), cost=(Decimal, ...))))
        with self.assertRaises(SchemaViolation) as refused:
            self.alice.state.merge("k", {"time": "yesterday", "cost": "much"})
        self.assertEqual({each["path"] for each in refused.exception.violations}, {"/time", "/cost"})


class Plan(BaseModel):
    steps: list[str] = ["design", "build"]
    owner: str = ""


class InitialValueTests(SharedHubTests):
    def test_a_restarted_worker_does_not_bring_back_removed_items(self):
        with self.alice.state.copy("plan", Plan, initial=Plan()) as copy, copy.edit() as draft:
            self.assertEqual(self.swarm.state.value("plan"), {"steps": ["design", "build"], "owner": ""})
            draft.value.steps.remove("design")
        with self.alice.state.copy("plan", Plan, initial=Plan()) as copy:
            self.assertEqual(copy.value.steps, ["build"])

    def test_exactly_one_of_several_initial_values_is_stored(self):
        values = []

        def start(name):
            state = self.swarm.join(name).state
            # Each worker finds the key absent, as it does if all start at the same moment.
            state.read = lambda key: None
            with state.copy("plan", Plan, initial=Plan(steps=[name], owner=name)) as copy:
                values.append(copy.value)

        together(*(lambda name=name: start(name) for name in "abcd"))
        self.assertEqual(values, [Plan(steps=[values[0].owner], owner=values[0].owner)] * 4)

    def test_each_kind_of_copy_takes_an_initial_value(self):
        cases = [("document", "text\n", "other"), ("counter", 5, 6), ("set", {1}, {2}), ("map", {"a": 1}, {"b": 1}),
                 ("register", None, 1)]
        for kind, first, second in cases:
            for initial in (first, second):
                with self.alice.state.copy(kind, kind, initial=initial) as copy:
                    self.assertEqual(copy.value, [1] if kind == "set" else first)
            self.alice.state.delete(kind)
            with self.alice.state.copy(kind, kind, initial=second) as copy:
                self.assertEqual(copy.value, [2] if kind == "set" else second)

    def test_an_initial_value_that_cannot_work_stores_nothing(self):
        with self.assertRaisesRegex(TypeError, "must be a Plan, not a dict"):
            self.alice.state.copy("plan", Plan, initial={})
        with self.assertRaisesRegex(InvalidDocument, "initial value of plan .*/owner"):
            self.alice.state.copy("plan", Plan, initial=Plan.model_construct(owner=5))
        with self.assertRaisesRegex(ValueError, "read-only"):
            self.swarm.state.copy("plan", Plan, initial=Plan())
        self.assertIsNone(self.swarm.state.read("plan"))
