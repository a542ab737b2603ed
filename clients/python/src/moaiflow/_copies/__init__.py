"""The state of synchronized copies and collections, and their stores. `_async` drives it."""
