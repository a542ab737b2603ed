"""Converts between JSON and pydantic models or dataclasses, and derives policies from them."""
