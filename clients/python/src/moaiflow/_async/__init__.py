"""The async client, which is also the source of the sync client.

`Tools/generate-python` derives the modules in `_sync` from these by removing `async`, `await` and the prefix `Async`.
Only `transport` and `concurrency` are written separately for each client. The other modules must not use asyncio
directly, and their docstrings must be true for both clients.

The request methods return `Any`. Each public method declares its response with a type from `moaiflow.types`, so those
modules turn off mypy's `warn-return-any`.
"""
