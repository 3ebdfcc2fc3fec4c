apiVersion: v2
name: apus
description: A cluster of Apus, a Kafka-compatible message broker
type: application
version: 0.4.0
appVersion: "0.4.0"
