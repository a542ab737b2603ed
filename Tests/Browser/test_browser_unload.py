"""Tests the warning that a page gives before it closes with unsent edits."""

import uuid

import pytest
from browser_client import HOLD_EDITS, WARNS, BrowserClientTestCase

OPEN = "window.copy = await me.state.copy('plan', 'document', {store: values[0] ?? undefined});"
EDIT = "copy.edit(draft => draft.value.title = 'Draft');"
BIND = """
    window.field = document.body.appendChild(document.createElement("input"));
    copy.bindText(field, "/title");
    field.focus();"""
ASK = f"return {WARNS};"


class UnloadTests(BrowserClientTestCase):
    def open_copy(self, store: str | None = None, **options: object) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.load_client(self.url, token=self.token("kim"), **options)
        self.evaluate(HOLD_EDITS + OPEN, store)

    def test_a_page_warns_until_the_hub_has_the_edit(self) -> None:
        self.open_copy()
        self.assertFalse(self.evaluate(ASK))
        self.assertTrue(self.evaluate(EDIT + ASK))
        self.assertFalse(self.evaluate("release(); await copy.flush();" + ASK))

    def test_a_page_with_a_store_warns_only_until_the_store_has_the_edit(self) -> None:
        self.open_copy(uuid.uuid4().hex)
        self.assertTrue(self.evaluate(EDIT + ASK))
        self.assertFalse(self.evaluate("await copy.save();" + ASK))
        self.assertEqual(self.evaluate("return copy.status.pendingEdits;"), 1)

    @pytest.mark.slow
    def test_a_page_with_a_bound_field_warns_until_the_hub_has_the_typing(self) -> None:
        self.open_copy()
        self.assertFalse(self.evaluate(BIND + ASK))
        self.types("Draft")
        self.assertTrue(self.evaluate(ASK))
        self.assertFalse(self.evaluate("release(); await copy.flush();" + ASK))
        self.assertEqual(self.swarm.state.value("plan"), {"title": "Draft"})

    @pytest.mark.slow
    def test_the_warning_ends_when_the_copy_fails(self) -> None:
        self.open_copy()
        self.assertTrue(self.evaluate(EDIT + ASK))
        self.swarm.hub.delete_swarm("default")
        self.assertFalse(self.evaluate("await copy.flush().catch(() => {});" + ASK))

    @pytest.mark.slow
    def test_the_warning_can_be_turned_off(self) -> None:
        for store in [None, uuid.uuid4().hex]:
            with self.subTest(store=store):
                self.open_copy(store, warnBeforeUnload=False)
                self.assertFalse(self.evaluate(EDIT + ASK))
                self.assertFalse(self.evaluate(BIND + ASK))
                self.types("!")
                self.assertEqual(self.evaluate(f"return [copy.value.title.length, {WARNS}];"), [6, False])
