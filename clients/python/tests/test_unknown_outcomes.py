"""The storage layers of the framework integrations do not repeat a write that may have been applied."""

from moaiflow import Hub, HubError, Member
from moaiflow._files import storage
from moaiflow._files.errors import FileError
from moaiflow._records import blobs as _blobs
from moaiflow._records import steps as _steps
from real_hub import SharedHubTests
from relay import Relay, applying_once

# The hub's status and error, and whether the response before them was lost.
UNKNOWN_OUTCOMES: list[tuple[int, dict[str, object], bool]] = [
    (410, {"code": "already_applied", "horizon": 9}, False),
    (410, {"code": "trimmed", "horizon": 9, "state_key": "k"}, True),
    (400, {"code": "future_revision"}, True),
    (403, {"code": "forbidden"}, True),
]


class UnknownOutcomeTests(SharedHubTests):
    def rejected(self, status: int, problem: dict[str, object], is_lost: bool) -> Member:
        client = Hub(Relay(self, self.hub.port, applying_once(status, problem, is_lost=is_lost)).url)
        self.addCleanup(client.close)
        return client.swarm().join("alice")

    def commit(self, member: Member) -> None:
        _steps.Runner(member).run(_blobs.Upload("data/", 1_024).commit([_blobs.increment("k")]))

    def test_a_commit_is_not_reported_as_a_conflict(self) -> None:
        for case in UNKNOWN_OUTCOMES:
            with self.subTest(case=case):
                self.assertRaises(HubError, self.commit, self.rejected(*case))

    def test_a_commit_starts_again_if_its_only_attempt_had_a_stale_base(self) -> None:
        member = self.rejected(410, {"code": "trimmed", "horizon": 9, "state_key": "k"}, False)
        self.assertRaises(_blobs.Conflict, self.commit, member)

    def test_a_model_is_not_told_that_its_file_is_unchanged(self) -> None:
        for case in UNKNOWN_OUTCOMES:
            with self.subTest(case=case), self.assertRaisesRegex(FileError, "may have been changed"):
                _steps.Runner(self.rejected(*case)).run(storage.commit("notes.md", [_blobs.increment("k")]))
