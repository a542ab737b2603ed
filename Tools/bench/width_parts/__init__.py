"""The parts of `make bench-width`, and what they measure with."""
