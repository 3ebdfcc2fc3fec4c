"""Apus and Apache Kafka under Java and librdkafka clients at their defaults."""
