"""What one run of a transaction has read, written and called."""
