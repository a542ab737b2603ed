"""A client of release 0.5.0, which knows no text steps, edits and watches beside current copies."""

from real_hub import SharedHubTests, together
from releases import import_python_client

ROUNDS = 40


class ReleasedCopies(SharedHubTests):
    @classmethod
    def setUpClass(cls):
        cls.released = import_python_client("9dea53e0")
        super().setUpClass()

    def test_both_see_the_same_steps_and_text(self):
        self.edit_together()

    def test_both_edit_a_typed_text(self):
        self.swarm.set_policy({"pattern": "doc", "merge": {"/text": "text", "/title": "text"}})
        self.edit_together()

    def edit_together(self):
        self.alice.state.merge("doc", {"text": "old 😀:\n\nnew é:", "title": "😀"}, base=0)
        old_hub = self.released.Hub(f"http://127.0.0.1:{self.hub.port}")
        self.addCleanup(old_hub.close)
        old, old_watcher = (old_hub.swarm().join(name).state.copy("doc") for name in ("olga", "oscar"))
        new, new_watcher = (member.state.copy("doc") for member in (self.alice, self.bob))
        changes = [old_watcher.changes(), new_watcher.changes()]

        def edit(copy, change):
            for _ in range(ROUNDS):
                with copy.edit() as draft:
                    draft.value.update(change(draft.value))
                copy.flush()

        def stream():
            edit(new, lambda value: {"text": value["text"] + " e\u0301😁"})
            edit(new, lambda value: {"title": value["title"] + "😁"})

        with self.assertNoLogs("moaiflow", "WARNING"):
            together(stream, lambda: edit(old, lambda value: {"text": value["text"].replace("\n", " 👩‍💻\n", 1)}))
            self.swarm.state.sync("doc", timeout_ms=30_000, all=True)
        text = "old 😀:" + " 👩‍💻" * ROUNDS + "\n\nnew é:" + " e\u0301😁" * ROUNDS
        for copy in (old, old_watcher, new, new_watcher):
            self.assertEqual(copy.value, {"text": text, "title": "😀" + "😁" * ROUNDS})
            copy.close()
        old_patches, new_patches = ([change.patch for change in each] for each in changes)
        self.assertEqual(old_patches, new_patches)
        self.assertEqual(len(new_patches), 3 * ROUNDS)
