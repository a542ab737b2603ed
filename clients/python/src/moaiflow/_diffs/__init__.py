"""Paths into JSON values, and the patches between two values or texts."""
