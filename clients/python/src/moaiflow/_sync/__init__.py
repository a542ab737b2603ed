"""The sync client. Only `transport` and `concurrency` are written by hand. The rest is generated from `_async`."""
