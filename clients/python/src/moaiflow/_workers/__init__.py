"""Runs task handlers, keeps their leases and tells their threads apart."""
