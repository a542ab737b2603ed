"""Dataclasses, pydantic models, times, UUIDs and enums as values."""

import dataclasses
import datetime
import enum
import importlib.util
import unittest
import uuid

from real_hub import HubTests

ID = uuid.UUID(int=7)
TIME = datetime.datetime(2026, 1, 2, 3, 4, 5, 678_901, datetime.timezone.utc)


class Color(enum.Enum):
    RED = "red"


@dataclasses.dataclass(slots=True)
class Box:
    content: object


class PythonValueTests(HubTests):
    def test_objects_work_as_state_payloads_and_results(self) -> None:
        value = {ID: Box([TIME, ID, Box({TIME.date(): Color.RED})])}
        content = ["2026-01-02T03:04:05.678901+00:00", str(ID), {"content": {"2026-01-02": "red"}}]
        self.alice.state.set("key", value)
        self.alice.add_task(value)
        self.bob.work(lambda _: value, until_empty=True)
        task = self.swarm.task(1)
        for stored in (self.swarm.state.value("key"), task["payload"], task["result"]):
            self.assertEqual(stored, {str(ID): {"content": content}})

    def test_a_datetime_works_as_the_timestamp_of_a_version(self) -> None:
        first = {"state_key": "n", "value": 1, "version": 1, "timestamp": TIME, "agent_id": "a"}
        later = first | {"timestamp": TIME + datetime.timedelta(seconds=1), "value": 2}
        self.assertEqual(self.swarm.hub.resolve("lww", [later, first])["value"], 2)

    @unittest.skipUnless(importlib.util.find_spec("pydantic"), "pydantic is not installed, so models were NOT tested")
    def test_a_pydantic_model_can_be_rebuilt(self) -> None:
        for pydantic in map(importlib.import_module, ["pydantic", "pydantic.v1"]):
            class Page(pydantic.BaseModel):
                page_id: uuid.UUID = pydantic.Field(alias="pageId")
                visits: set[datetime.datetime]

            page = Page(pageId=ID, visits={TIME})
            self.alice.state.set("key", Box(page))
            self.assertEqual(Page(**self.swarm.state.value("key")["content"]), page)

    def test_an_error_says_what_cannot_be_sent(self) -> None:
        circular: list = []
        circular.append(circular)
        values = {
            "has no time zone": TIME.replace(tzinfo=None), 'type bytes.*"content":': Box(b"x"), "type type": Box,
            "circular": Box(circular), "two keys": {ID: 1, str(ID): 2}}
        for message, value in values.items():
            with self.subTest(message), self.assertRaisesRegex((TypeError, ValueError), message):
                self.alice.state.set("key", value)


if __name__ == "__main__":
    unittest.main()
