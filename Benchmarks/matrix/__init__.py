"""The workload matrix, and the comparison with other brokers."""
