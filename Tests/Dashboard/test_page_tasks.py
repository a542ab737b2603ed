"""Tests working with tasks in the dashboard."""

import pytest
from page_browser import HOSTILE, HOSTILE_LINE, LOSE_ANSWER, Keys, PageTestCase
from real_hub import eventually


class TaskTests(PageTestCase):
    def fail_task(self, task: str, reason: str) -> None:
        self.ben.fail(self.ben.take(task).token, reason, retry=False)

    def listed(self, *titles: str, state: str = "") -> None:
        """Waits until the list, or one of its groups, shows exactly these tasks in this order."""
        selector = f"[data-state{'=' + state if state else ''}] .grow > a.task .isolate"
        eventually(lambda: self.texts(selector) == list(titles), 15)

    @pytest.mark.slow
    def test_create_a_task_with_every_field(self) -> None:
        first, second = self.ann.add_plan([{"payload": "a", "title": HOSTILE_LINE}, {"name": "b", "payload": "b"}])
        self.open("tasks")
        self.press("New task")
        self.enter("[name=title]", HOSTILE_LINE)
        self.enter("[name=description]", f"## Steps\n{HOSTILE}")
        self.enter("dialog [name=priority]", "high")
        self.enter("[name=assignee]", HOSTILE_LINE)
        self.enter("[name=files]", "src/a.py\n\n<img src=x onerror=hacked=1>")
        self.field("[name=dependency]").send_keys("#1", Keys.ENTER)
        eventually(lambda: self.texts(".chips .tag"))
        self.press("Preview")
        self.assertEqual(self.texts(".preview h4"), ["Steps"])

        self.enter("[name=dependency]", "99")
        self.press("Create task")
        self.sees("There is no task “99”")
        self.enter("[name=dependency]", "b")
        self.press("Create task")
        eventually(lambda: "assigned_to" in self.texts(".dialog-error")[0])
        self.assertNoInjection()
        self.enter("[name=assignee]", "ben")
        self.press("Create task")
        self.dialogCloses()

        task = list(self.swarm.tasks())[-1]
        expected = {
            "agent_id": "kim", "title": HOSTILE_LINE, "payload": f"## Steps\n{HOSTILE}", "priority": "high",
            "assigned_to": "ben", "files": ["src/a.py", "<img src=x onerror=hacked=1>"], "depends_on": [first, second]}
        self.assertEqual({name: task[name] for name in expected}, expected)
        self.go("tasks/3")
        self.sees("Depends on")
        self.assertNoInjection()

    @pytest.mark.essential
    def test_a_new_task_survives_escape_and_a_lost_response(self) -> None:
        self.open("tasks")
        self.sees("No tasks yet")
        self.types("c", "tidy up", Keys.ESCAPE)
        self.dialogCloses()
        self.press("New task")
        self.browser.execute_script(LOSE_ANSWER)
        self.press("Create task")
        self.sees("No response from the hub")
        self.listed("tidy up")
        self.press("Create task")
        self.dialogCloses()
        self.assertEqual([(task["title"], task["payload"]) for task in self.swarm.tasks()], [("tidy up", "tidy up")])

    @pytest.mark.essential
    def test_editing_keeps_a_json_payload(self) -> None:
        payload = {"id": 1234567890123456789, "ratio": 1.0, "step": "one"}
        other = self.ann.add_task("other")["id"]
        task = self.ann.add_task(payload, title="old", assigned_to="ben", depends_on=[other], files=["a.py"])["id"]
        self.open(f"tasks/{task}")
        self.press("Edit")
        self.enter("[name=title]", HOSTILE_LINE)
        self.enter("[name=assignee]", "")
        self.enter("[name=files]", "")
        self.browser.execute_script("document.querySelector('.chips button').click()")
        self.press("Save changes")
        self.sees("State changed to Ready")
        self.assertNoInjection()
        saved = self.swarm.task(task)
        self.assertEqual(repr(saved["payload"]), repr(payload))
        self.assertEqual([saved.get("assigned_to"), saved.get("files"), saved["depends_on"]], [None, None, []])

        self.press("Edit")
        text = self.field("[name=description]").get_property("value")
        self.enter("[name=description]", text + ', "priority": "low"')
        self.press("Save changes")
        self.sees("The payload is not valid JSON")
        self.enter("[name=description]", text.replace("one", "two"))
        self.press("Save changes")
        self.sees("kim updated the task")
        self.assertEqual(repr(self.swarm.task(task)["payload"]), repr({**payload, "step": "two"}))

    @pytest.mark.essential
    def test_editing_does_not_overwrite_a_concurrent_change(self) -> None:
        task = self.ann.add_task("line one\r\nline two", title="old")["id"]
        self.open(f"tasks/{task}")
        self.press("Edit")
        self.enter("[name=title]", "mine")
        self.ann.change_task(task, {"title": "theirs", "priority": "low"})
        self.press("Save changes")
        self.sees("This task changed while you were editing it")
        self.assertEqual(self.swarm.task(task)["title"], "theirs")
        self.press("Save changes")
        self.dialogCloses()
        saved = self.swarm.task(task)
        self.assertEqual([saved["title"], saved["priority"], saved["payload"]], ["mine", "low", "line one\r\nline two"])

    @pytest.mark.slow
    def test_a_blocked_task_names_its_root_cause_and_retries_it(self) -> None:
        stripe, _, release = self.ann.add_plan([
            {"name": "stripe", "payload": "Stripe"}, {"name": "pay", "payload": "Checkout", "depends_on": ["stripe"]},
            {"payload": "Release", "depends_on": ["pay"]}])
        self.fail_task(stripe, HOSTILE)
        self.open()
        self.sees("#3 Release\n\nBlocked by #1 Stripe (failed)")
        self.go("tasks")
        self.listed("Checkout", "Release", state="blocked")
        self.go(f"tasks/{release}")
        self.sees("Blocked by #1 Stripe (failed)\n<img src=x")
        self.sees("#2 Checkout\nBlocked")
        self.assertNoInjection()
        self.press("Retry #1")
        eventually(lambda: self.texts("aside .badge") == ["Waiting"])
        self.assertEqual(self.swarm.task(stripe)["state"], "ready")

    @pytest.mark.slow
    def test_note_unassign_cancel_and_retry_appear_in_the_timeline(self) -> None:
        task = self.ann.add_task("write the parser")["id"]
        self.ben.fail(self.ben.take(task).token, "out of memory")
        self.ann.take(task)
        self.open(f"tasks/{task}")
        self.enter(".note-form textarea", f"**Careful:** {HOSTILE}")
        self.press("Add note")
        eventually(lambda: self.texts(".timeline strong") == ["Careful:"])
        self.assertNoInjection()
        self.press("Unassign")
        self.sees("kim unassigned ann")

        self.press("Cancel…")
        self.press("Keep task")
        self.dialogCloses()
        self.assertEqual(self.swarm.task(task)["state"], "ready")
        self.press("Cancel…")
        self.press("Cancel task")
        self.press("Retry")
        self.sees("kim retried the task")
        expected = [
            "ann created", "ben claimed", "Attempt 1 by ben failed", "ann claimed the task (attempt 2)",
            "kim added a note", "kim unassigned ann", "kim cancelled", "kim retried"]
        timeline = self.texts(".timeline > li > div > p")
        self.assertEqual([line[:len(start)] for line, start in zip(timeline, expected, strict=False)], expected)
        self.sees("out of memory")

        self.press("View in History")
        self.sees("kim unassigned #1 write the parser")
        self.sees("kim added a note to #1 write the parser: **Careful:** <img")
        self.assertNoInjection()

    @pytest.mark.slow
    def test_groups_are_sorted_and_include_cancelled_tasks(self) -> None:
        done = self.ann.add_plan([{"payload": f"done {number}"} for number in range(17)])
        for task in reversed(done):
            self.ann.complete(self.ann.take(task).token)
        self.ann.add_plan([{"payload": name, "priority": name} for name in ["low", "medium", "critical"]])
        self.ann.cancel(self.ann.add_task("dropped")["id"])
        self.open("tasks")
        self.listed("critical", "medium", "low", state="ready")
        self.listed("dropped", state="cancelled")
        self.listed(*(f"done {number}" for number in range(15)), state="completed")
        self.press("Show more")
        self.listed(*(f"done {number}" for number in range(17)))

    @pytest.mark.slow
    def test_filters(self) -> None:
        self.post("/tasks/plan", {"agent_id": "ann", "plan": "v2", "tasks": [{"payload": "lexer"}]})
        self.ben.take(self.ann.add_task("parser")["id"])
        self.ann.add_task("Uses the PARSER", title="docs", priority="high")
        self.open("tasks")
        self.listed("parser", "docs", "lexer")
        for name, value, title in [
            ("state", "leased", "parser"), ("agent", "ben", "parser"), ("priority", "high", "docs"),
            ("plan", "v2", "lexer"),
        ]:
            self.enter(f"main [name={name}]", value)
            self.listed(title)
            self.press("Clear filters")
        self.enter("main [name=q]", HOSTILE_LINE)
        self.sees("No tasks match these filters")
        self.assertNoInjection()
        self.press("Clear filters")

        # The list stays live while the filter has the focus, and the filter survives a reload.
        self.types("pars")
        self.ann.add_task("parse dates")
        self.listed("parser", "docs", "parse dates")
        self.types("er")
        self.listed("parser", "docs")
        self.browser.refresh()
        self.listed("parser", "docs")
