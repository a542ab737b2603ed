"""Tests the warning that a page gives before it closes with unsent edits."""

from browser_client import HOLD_EDITS, BrowserClientTestCase

EDIT = "window.copy = await me.state.copy('plan'); copy.edit(draft => draft.value.title = 'Draft');"
# The driver would accept a real dialog by itself.
WARNS = "return !dispatchEvent(new Event('beforeunload', {cancelable: true}));"


class UnloadTests(BrowserClientTestCase):
    def edit_with(self, **options: object) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.load_client(self.url, token=self.token("kim"), **options)
        self.evaluate(HOLD_EDITS + EDIT)

    def test_the_page_warns_until_the_hub_has_the_edit(self) -> None:
        self.edit_with()
        self.assertTrue(self.evaluate(WARNS))
        self.assertFalse(self.evaluate("release(); await copy.flush();" + WARNS))

    def test_a_failed_copy_does_not_warn(self) -> None:
        self.edit_with()
        self.swarm.hub.delete_swarm("default")
        self.assertFalse(self.evaluate("await copy.flush().catch(() => {});" + WARNS))

    def test_the_warning_can_be_turned_off(self) -> None:
        self.edit_with(warnBeforeUnload=False)
        self.assertFalse(self.evaluate(WARNS))
