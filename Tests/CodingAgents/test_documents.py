"""The real clients accept each form of the state tools' results. A client shows a rejected result as an error."""

import re

import pytest
from scenario import CLIENTS, Scenario

TEXT = "# Plan\n\n## Build\n\nWait ten minutes.\n\n## Ship\n\n- Tag.\n"


def field(name, result):
    return re.search(rf'\b{name}\\*"\s*:\s*\\*"?([\w.-]+)', result)[1]


@pytest.mark.slow
class DocumentTests(Scenario):
    def test_models_get_diffs_sections_and_conflicts(self):
        self.set_up_project()
        sessions = [self.headless(client) for client in CLIENTS]
        for reader, writer in (sessions, sessions[::-1]):
            with self.subTest(reader.title):
                self.check_results(reader, writer, key=f"{reader.name}.md")

    def check_results(self, reader, writer, key):
        def edit(session, *ops, **arguments):
            return session.tool("state_update", state_key=key, ops=list(ops), **arguments)

        created = reader.tool("state_set", state_key=key, value=TEXT)
        base = field("base", created)
        since = field("cursor", created)
        for form, expected in (({}, "merges"), ({"path": ""}, "Tag."), ({"start": 3}, "Tag."), ({"schema": True}, key)):
            self.assertIn(expected, reader.tool("state_get", state_key=key, **form))
        self.assertIn("Wait ten", reader.tool("state_get", state_key=key, section="Build"))
        edit(writer, {"op": "replace_text", "old": "ten", "new": "five"})
        waited = reader.tool("wait", since=since, key=key)
        self.assertIn("earlier_diff_in", reader.tool("catch_up"))
        for result in (
            waited,
            reader.tool("catch_up"),
            reader.tool("state_changes", since=since, **{"as": "diff"}),
            reader.tool("state_changes", since=since),
            reader.tool("state_set", state_key=key, value=TEXT + "- Announce.\n", base=base),
        ):
            self.assertIn("was_yours", result)
            self.assertIn("diff_base", result)
        refusal = edit(reader, {"op": "set", "section": "Build", "value": "Wait two minutes."}, base=base)
        conflict = int(field("conflict_id", refusal))
        settled = reader.tool("state_update", state_key=key, conflict_id=conflict, settle="stored")
        self.assertIn("revision", settled)
        edit(writer, {"op": "append", "section": "Build", "value": "A long line. " * 3_000})
        self.assertIn("diff_left_out", edit(reader, {"op": "move", "section": "Ship", "before": "Build"}))
        self.assertIn("## Ship", reader.tool("state_get", state_key=key))
        self.assertIn("authors", reader.tool("state_explain", state_key=key, path=""))
