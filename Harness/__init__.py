"""What the tests, the benchmarks and the test bed share. The test bed has no virtual environment, so this file imports nothing."""
