"""The rows of Tools/bench/tenants."""
