"""The Python client for a MoaiFlow hub: shared state, tasks and votes for swarms of agents.

    from moaiflow import Hub

    swarm = Hub("http://127.0.0.1:8420").swarm()
    alice = swarm.join("alice")
    alice.state.increment("requests", 3)
    alice.add_task({"url": "https://example.org"}, priority="high")
    alice.work(lambda task: len(task.payload["url"]), until_empty=True)

    for batch in swarm.state.follow():      # the current state, then each change
        print(batch.changes)

`Hub` blocks. `AsyncHub` has the same methods for asyncio.

Every write carries an idempotency key. If a response is lost, the client retries and the hub applies the write once.
While the hub is down or busy, or a proxy responds in its place, the client retries with backoff for `patience` seconds
and then raises the last error. A stream resumes automatically. Once it has been open, it retries for as long as you
read it.

You can share a client between threads, and with processes that you fork or pass it to. Each gets its own connections.
The client ignores HTTP_PROXY and HTTPS_PROXY, because a hub is usually on the local network.
"""

from ._async.copies import AsyncSynchronizedCopy
from ._async.hub import AsyncHub
from ._async.live_collections import AsyncLiveCollection
from ._async.member import AsyncMember
from ._async.memory import AsyncMemory, AsyncMemoryReader
from ._async.state import AsyncState, AsyncStateReader
from ._async.swarm import AsyncSwarm
from ._async.transaction import AsyncTransaction
from ._async.work import AsyncWork
from ._copies.collection_changes import CollectionChange
from ._copies.copy_changes import CopyChange
from ._copies.copy_status import CopyStatus, RefusedEdit, StoreReport, UnsentEdits
from ._copies.drafts import Draft
from ._copies.edit_outcomes import EditOutcome
from ._core.encoding import ballot
from ._core.errors import (
    EditRejected,
    HubError,
    InvalidDocument,
    LeaseLost,
    MergeConflict,
    NotTheHub,
    OutOfBounds,
    SchemaViolation,
    StoreError,
    TaskDelay,
    TaskExpired,
    TaskFailure,
    TaskNotCompleted,
    Unreachable,
    WaitEnded,
)
from ._core.models import JSON as JSON
from ._core.models import Answer, Batch, Change, Lease, Reading, Written
from ._core.release import __version__ as __version__
from ._core.versions import Discarded, Resolution, StateVersion
from ._documents.changes import PendingChange, PreparedChange
from ._documents.writes import DocumentWrite, Edit, Merged
from ._sync.copies import SynchronizedCopy
from ._sync.hub import Hub
from ._sync.live_collections import LiveCollection
from ._sync.member import Member
from ._sync.memory import Memory, MemoryReader
from ._sync.state import State, StateReader
from ._sync.swarm import Swarm
from ._sync.transaction import Transaction
from ._sync.work import Work
from ._typed.merge_rules import MergeRule
from ._typed.policies import PolicyReport, policy_for

__all__ = [
    "Answer", "AsyncHub", "AsyncLiveCollection", "AsyncMember", "AsyncMemory", "AsyncMemoryReader", "AsyncState",
    "AsyncStateReader", "AsyncSwarm", "AsyncSynchronizedCopy", "AsyncTransaction", "AsyncWork", "Batch", "Change",
    "CollectionChange", "CopyChange", "CopyStatus", "Discarded", "DocumentWrite", "Draft", "Edit", "EditOutcome",
    "EditRejected", "Hub", "HubError", "InvalidDocument", "Lease", "LeaseLost", "LiveCollection", "Member", "Memory",
    "MemoryReader", "MergeConflict", "MergeRule", "Merged", "NotTheHub", "OutOfBounds", "PendingChange", "PolicyReport",
    "PreparedChange", "Reading", "RefusedEdit", "Resolution", "SchemaViolation", "State", "StateReader", "StateVersion",
    "StoreError", "StoreReport", "Swarm", "SynchronizedCopy", "TaskDelay", "TaskExpired", "TaskFailure",
    "TaskNotCompleted", "Transaction", "Unreachable", "UnsentEdits", "WaitEnded", "Work", "Written", "ballot",
    "policy_for",
]

# Tracebacks and pickles use the public names.
for _class in (
    Answer, Batch, Change, CollectionChange, CopyChange, CopyStatus, Discarded, EditRejected, HubError, InvalidDocument,
    Lease, LeaseLost, MergeConflict, MergeRule, Merged, NotTheHub, OutOfBounds, PendingChange, PolicyReport,
    PreparedChange, Reading, RefusedEdit, Resolution, SchemaViolation, StateVersion, StoreError, StoreReport,
    TaskDelay, TaskExpired, TaskFailure, TaskNotCompleted, Unreachable, UnsentEdits, WaitEnded, Written,
):
    _class.__module__ = __name__
