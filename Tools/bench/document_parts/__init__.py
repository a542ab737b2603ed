"""The parts of Tools/bench/documents."""
