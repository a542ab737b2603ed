"""Rule 3.14: Swift, pydantic and TypeScript edit one typed document, and all of them read it."""

import contextlib
import json
import os
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import Literal
from uuid import UUID, uuid4

import pytest
from pydantic import Base64Bytes, BaseModel, HttpUrl

sys.path.insert(0, str(Path(__file__).resolve().parent))

import test_scenarios as scenarios
from driver_process import DriverProcess
from real_hub import RealHub, eventually


class Card(BaseModel):
    id: UUID
    due: datetime


class Sheet(BaseModel):
    status: dict[Literal["open", "failed"], dict[str, str]]
    hours: dict[Literal["api", "docs"], int]
    cards: dict[UUID, Card]
    seen: set[UUID]
    link: HttpUrl | None = None
    blob: Base64Bytes
    cost: Decimal
    took: timedelta


def edit_in_swift(hub):
    command = [*scenarios.Swift.command, f"http://127.0.0.1:{hub.port}", "60000", "60000"]
    with contextlib.closing(DriverProcess(command, dict(os.environ), f"{hub.folder.name}/swift.log")) as driver:
        call = driver.send("edit_sheet", {})
        eventually(lambda: driver.messages(call), 120)
        [message] = driver.messages(call)
    assert "error" not in message, message
    return Sheet.model_validate(message["result"])


def test_three_languages_share_a_document():
    scenarios.TypeScript.setUpClass()
    with contextlib.closing(RealHub()) as hub, contextlib.closing(hub.client) as client:
        created = edit_in_swift(hub)
        state = client.swarm().join("python").state
        with state.copy("sheet", Sheet) as sheet:
            assert sheet.value == created
            card = Card(id=uuid4(), due=datetime(2026, 1, 2, 3, 4, 5, 250_000, timezone(timedelta(hours=2))))
            with sheet.edit() as draft:
                draft.value.status = {"open": {}}
                draft.value.hours["docs"] = 1
                draft.value.cards[card.id] = card
                draft.value.seen.add(card.id)
                draft.value.cost += Decimal("0.000000000000000001")
                draft.value.took += timedelta(days=400)
            sheet.flush()

            script = scenarios.HERE / "drivers" / "typed-sheet.mjs"
            node = [scenarios.TypeScript.command[0], script, f"http://127.0.0.1:{hub.port}"]
            times = json.loads(subprocess.run(node, stdout=subprocess.PIPE, check=True, timeout=120).stdout)
            sheet.flush()
            expected = sorted(each.due.timestamp() * 1000 for each in sheet.value.cards.values())
            assert sorted(times) == pytest.approx(expected, abs=1)

            result = edit_in_swift(hub)
            sheet.flush()
            assert sheet.value == result
        assert result.cost == Decimal("0.400000000000000001")
        assert result.took == timedelta(days=400, seconds=21)
        assert (result.hours, result.blob, result.cards[card.id]) == ({"api": 2, "docs": 2}, b"\xff\xff", card)
        assert result.seen == set(result.cards) - {card.id, *created.cards}
        assert "red" in [each.get("color") for each in state.value("sheet")["cards"].values()]
