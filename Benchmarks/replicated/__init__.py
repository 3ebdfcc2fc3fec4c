"""The benchmarks of replication, failover, leadership and security."""
