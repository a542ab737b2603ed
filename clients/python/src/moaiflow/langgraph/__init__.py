"""A checkpointer and a long-term memory store for LangGraph. Install them with `pip install 'moaiflow[langgraph]'`.

    graph = builder.compile(checkpointer=SwarmSaver(member), store=SwarmStore(member))

`SwarmStore` keeps each item in the key `PREFIX/NAMESPACE/…/KEY`.

`SwarmSaver` keeps each thread under these keys, where RECORDS is `PREFIX/data/THREAD/records/GENERATION`:

    PREFIX/heads/THREAD                          the format version and the current generation
    PREFIX/commits/THREAD/GENERATION             a counter that shows whether a cached thread is current
    PREFIX/resumes/THREAD                        the run that is resuming the thread, while there is one
    RECORDS/latest/NAMESPACE                     the ID of the newest checkpoint
    RECORDS/checkpoints/NAMESPACE/CHECKPOINT     a step: a checkpoint, its channels and the writes that led to it
    RECORDS/writes/NAMESPACE/CHECKPOINT/TASK     one task's writes, if no checkpoint shared their commit
    RECORDS/runs/NAMESPACE/CHECKPOINT/RUN        an index entry for `delete_for_runs`
    PREFIX/data/THREAD/blobs/…, …/uploads/…      chunks of channel values, and of records larger than one value

Names are percent-encoded, and long names are hashed. A checkpoint shares the blobs of unchanged channels with its
parent, and stores changed channels as deltas (decision 0043). Blobs and deltas are stored before, or together with,
the record that refers to them.
"""

try:
    import langgraph.checkpoint.base
    import langgraph.store.base  # noqa: F401
except ImportError as error:
    raise ImportError(
        f"moaiflow.langgraph needs LangGraph ({error}); run: pip install 'moaiflow[langgraph]'") from error

from .._records.blobs import StorageError
from ._resumes import ResumeInProgress
from ._saver import SwarmSaver
from ._store import SwarmStore

__all__ = ["ResumeInProgress", "StorageError", "SwarmSaver", "SwarmStore"]
