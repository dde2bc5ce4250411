"""The parts of bench/network."""
