"""A document write of a model keeps the stored fields that the model does not know."""

import dataclasses
import pickle
from typing import Annotated, Literal

from moaiflow import DocumentWrite, Edit, MergeRule
from pydantic import BaseModel, ConfigDict, Field, model_validator
from real_hub import SharedHubTests, rewrite

STORED = {"status": "ok", "region": "north"}
CHANGED = {"status": "leaking", "region": "north"}


class Site(BaseModel):
    status: str


@dataclasses.dataclass
class PlainSite:
    status: str


class Card(BaseModel):
    title: str
    done: bool = False


class Note(BaseModel):
    text: str
    author: str


class Board(BaseModel):
    todo: Annotated[list[Card], MergeRule(key="title")] = []
    later: Annotated[list[Card], MergeRule(key="title")] = []
    notes: list[Note] = []
    sites: dict[str, Site] = {}


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"
    lives: int = 9


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


class Home(BaseModel):
    pet: Cat | Dog


@dataclasses.dataclass
class Invoice:
    kind: str
    due: str
    note: str | None = None


class Transfer(BaseModel):
    kind: str
    iban: str
    site: Site | None = None


class TypedWriteTests(SharedHubTests):
    def rewritten(self, stored: object, value: object) -> object:
        self.bob.state.delete("k")
        self.bob.state.merge("k", stored)
        self.alice.state.merge("k", value, base=self.alice.state.read("k"))
        return self.swarm.state.value("k")

    def test_a_model_or_dataclass_keeps_unknown_fields_and_a_dict_removes_them(self) -> None:
        self.assertEqual(self.rewritten(STORED, Site(status="leaking")), CHANGED)
        self.assertEqual(self.rewritten(STORED, PlainSite("leaking")), CHANGED)
        self.assertEqual(self.rewritten(STORED, {"status": "leaking"}), {"status": "leaking"})
        self.assertEqual(self.rewritten({"a": STORED, "b": 1}, {"a": Site(status="leaking")}), {"a": CHANGED})

    def test_every_form_of_base_keeps_them_and_a_later_change_of_them(self) -> None:
        forms = [
            lambda reading: {"base": reading}, lambda reading: {"base": reading.base},
            lambda reading: {"base": reading.cursor}, lambda reading: {"base": reading.revision},
            lambda reading: {"base": pickle.loads(pickle.dumps(reading))},
            lambda reading: {"base_value": reading.value}]
        for number, form in enumerate(forms):
            with self.subTest(number):
                key = f"site-{number}"
                self.bob.state.merge(key, STORED | {"visits": 1})
                reading = self.alice.state.read(key)
                self.bob.state.edit(key, Edit.increment("/visits"))
                self.alice.state.merge(key, Site(status="leaking"), **form(reading))
                self.assertEqual(self.swarm.state.value(key), CHANGED | {"visits": 2})

    def test_a_write_that_has_a_check_instead_of_a_base_keeps_them(self) -> None:
        self.bob.state.merge("k", STORED)
        self.alice.state.batch([DocumentWrite.merge("k", Site(status="leaking"))], checks=[self.alice.state.read("k")])
        self.assertEqual(self.swarm.state.value("k"), CHANGED)

    def test_a_chain_of_writes_keeps_them(self) -> None:
        state = self.alice.state
        base = state.merge("k", STORED | {"visits": 0})
        for status in ("a", "b"):
            self.bob.state.edit("k", Edit.increment("/visits"))
            base = state.merge("k", Site(status=status), base=base)
        for status in ("c", "d"):
            self.bob.state.edit("k", Edit.increment("/visits"))
            (base,) = state.batch([DocumentWrite.merge("k", Site(status=status), base=base)])["keys"]
        self.alice.add_task("inspect")
        write = {"state_key": "k", "merge": Site(status="leaking"), "base": base}
        self.alice.complete(self.alice.claim()[0].token, writes=[write])
        self.assertEqual(self.swarm.state.value("k"), CHANGED | {"visits": 4})

    def test_a_reading_as_the_base_an_edit_and_a_merge_without_a_swarm_keep_them(self) -> None:
        state = self.alice.state
        state.merge("whole", STORED)
        rewrite(state, "whole", lambda _: Site(status="leaking"))
        base = state.merge("part", {"site": STORED})
        state.edit("part", Edit.set("/site", Site(status="leaking")), base=base)
        self.assertEqual([state.value("whole"), state.value("part", path="/site")], [CHANGED, CHANGED])
        self.assertEqual(self.swarm.hub.merge(STORED, Site(status="leaking"), base=STORED)["value"], CHANGED)

    def test_items_keep_their_own_unknown_fields_wherever_they_move(self) -> None:
        stored = {
            "todo": [{"title": name, "color": name} for name in "abc"],
            "notes": [{"text": "one", "author": "ann", "pin": 1}, {"text": "two", "author": "bob", "pin": 2}],
            "sites": {"kept": STORED, "removed": STORED}}
        board = Board.model_validate(stored)
        board.later.append(board.todo.pop(0))
        board.todo[:] = [Card(title="d"), board.todo[1]]
        board.notes[:] = [Note(text="three", author="cy"), Note(text="2", author="bob")]
        del board.sites["removed"]
        self.assertEqual(self.rewritten(stored, board), {
            "todo": [{"title": "d", "done": False}, {"title": "c", "color": "c", "done": False}],
            "later": [{"title": "a", "color": "a", "done": False}],
            "notes": [{"text": "three", "author": "cy"}, {"text": "2", "author": "bob", "pin": 2}],
            "sites": {"kept": STORED}})

    def test_another_member_of_a_union_takes_over_no_fields(self) -> None:
        stored = {"pet": {"kind": "cat", "lives": 9, "name": "Tom"}}
        self.assertEqual(self.rewritten(stored, Home(pet=Dog())), {"pet": {"kind": "dog"}})
        self.assertEqual(self.rewritten(stored, Home(pet=Cat(lives=8)))["pet"], stored["pet"] | {"lives": 8})

    def replaced(self, stored: object, value: object) -> object:
        """Replaces a part in each way that takes a model, and returns their common result."""
        state = self.alice.state
        writes = [
            lambda: state.edit("k", Edit.set("/part", value), base=state.read("k")),
            lambda: state.edit("k", Edit.set("/part", value, old=stored)),
            lambda: state.edit("k", Edit.set("", {"part": value}), base=state.read("k").base),
            lambda: state.merge("k", {"part": value}, base=state.read("k")),
            lambda: state.transact(lambda tx: tx.set("k", value, path="/part"))]
        results = []
        for write in writes:
            self.bob.state.delete("k")
            self.bob.state.merge("k", {"part": stored})
            write()
            results.append(self.swarm.state.value("k")["part"])
        self.assertEqual(results, results[:1] * len(writes))
        return results[0]

    def test_a_model_takes_over_no_fields_from_a_value_of_another_type(self) -> None:
        card = {"kind": "card", "number": "4111", "note": None, "site": STORED}
        self.assertEqual(
            self.replaced(card, Invoice("invoice", "May")), {"kind": "invoice", "due": "May", "note": None})
        self.assertEqual(
            self.replaced(card, Transfer(kind="transfer", iban="DE1", site=Site(status="new"))),
            {"kind": "transfer", "iban": "DE1", "site": {"status": "new"}})
        self.assertEqual(self.replaced(card, Dog()), {"kind": "dog"})

    def test_a_later_version_of_a_model_keeps_the_unknown_fields(self) -> None:
        class Versioned(Site):
            version: Literal[2] = 2

        class Renamed(BaseModel):
            state: str

            @model_validator(mode="before")
            @classmethod
            def rename(cls, fields: dict[str, str]) -> dict[str, str]:
                return {"state": fields["status"]}

        self.assertEqual(self.replaced({"kind": "invoice", "tax": 7}, Invoice("invoice", "May"))["tax"], 7)
        self.assertEqual(self.replaced(STORED | {"version": 1}, Versioned(status="ok")), STORED | {"version": 2})
        self.assertEqual(self.replaced(STORED, Renamed.model_validate(STORED)), STORED | {"state": "ok"})
        transfer = Transfer(kind="transfer", iban="DE1", site=Site(status="ok"))
        self.assertEqual(self.replaced({"site": STORED, "tax": 7}, transfer)["tax"], 7)

    def test_unrelated_models_can_share_a_document_through_merge(self) -> None:
        self.assertEqual(self.rewritten({"plan": "pro"}, Site(status="ok")), {"plan": "pro", "status": "ok"})

    def test_a_model_that_knows_a_field_can_remove_it(self) -> None:
        class OpenSite(Site):
            model_config = ConfigDict(extra="allow")

        class RenamedSite(BaseModel):
            model_config = ConfigDict(populate_by_name=True)
            status: str = Field(alias="state")

        self.assertEqual(self.rewritten(STORED, OpenSite(status="ok")), {"status": "ok"})
        self.assertEqual(self.rewritten(STORED, RenamedSite(state="ok")), {"state": "ok", "region": "north"})
