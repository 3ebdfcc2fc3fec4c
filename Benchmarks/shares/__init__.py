"""Share groups on Apus and Kafka: throughput, CPU time, memory and failover."""
