"""The client's version, which Tools/version writes."""

__version__ = "0.8.0"
