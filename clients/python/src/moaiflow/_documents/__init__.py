"""Builds the writes and edits of documents, and describes their results."""
