apiVersion: v2
name: apus
description: A cluster of Apus, a Kafka-compatible message broker
type: application
version: 0.2.0
appVersion: "0.2.0"
