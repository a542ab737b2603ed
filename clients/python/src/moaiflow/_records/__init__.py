"""Stores the data of the framework adapters as groups of records. `records.py` describes the keys."""
