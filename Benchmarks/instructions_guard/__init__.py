"""The parts of `Benchmarks/run instructions`."""
