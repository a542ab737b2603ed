"""Connections, retries, tokens and the parsing of responses."""
