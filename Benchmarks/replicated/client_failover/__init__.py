"""The parts of `failover_bench.py`, which measures how long applications pause when a broker fails."""
