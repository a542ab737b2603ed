"""Tests the warning that a page gives before it closes with unsent edits."""

import pytest
from browser_client import HOLD_EDITS, WARNS, BrowserClientTestCase

EDIT = "window.copy = await me.state.copy('plan'); copy.edit(draft => draft.value.title = 'Draft');"
BIND = "copy.bindText(document.createElement('input'), '/title');"
ASK = f"return {WARNS};"


class UnloadTests(BrowserClientTestCase):
    def edit_with(self, **options: object) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.load_client(self.url, token=self.token("kim"), **options)
        self.evaluate(HOLD_EDITS + EDIT)

    def test_a_page_with_a_bound_field_warns_until_the_hub_has_the_edit(self) -> None:
        self.edit_with()
        self.assertFalse(self.evaluate(ASK))
        self.assertTrue(self.evaluate(BIND + ASK))
        self.assertFalse(self.evaluate("release(); await copy.flush();" + ASK))

    @pytest.mark.slow
    def test_the_warning_can_be_turned_on_and_ends_when_the_copy_fails(self) -> None:
        self.edit_with(warnBeforeUnload=True)
        self.assertTrue(self.evaluate(ASK))
        self.swarm.hub.delete_swarm("default")
        self.assertFalse(self.evaluate("await copy.flush().catch(() => {});" + ASK))

    @pytest.mark.slow
    def test_the_warning_can_be_turned_off(self) -> None:
        self.edit_with(warnBeforeUnload=False)
        self.assertFalse(self.evaluate(BIND + ASK))
