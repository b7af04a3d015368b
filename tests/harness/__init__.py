"""What the Python tests and benchmarks share, on top of `launcher`. Start with `nodes`."""
