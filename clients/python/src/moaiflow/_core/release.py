"""The client's version, which Tools/version writes."""

__version__ = "0.8.0"

# Some proxies and firewalls reject a request that has no User-Agent.
_IDENTITY_HEADERS = {"User-Agent": f"moaiflow-python/{__version__}"}
