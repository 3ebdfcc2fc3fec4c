# Put over compose.yml by `Docker/chaos up --floating`: the client connects to floating addresses. BED_NETWORK chooses another subnet.
#
#   docker compose -f Docker/compose.yml -f Docker/floating.yml up --detach
x-node: &node
  user: root
  cap_add: [NET_RAW]
  entrypoint: [apus-floating]
  command: [start]
x-settings: &settings
  APUS_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT,FLOATING:PLAINTEXT
  APUS_BOOTSTRAP: apus-1:19092,apus-2:19092,apus-3:19092

services:
  apus-1:
    <<: *node
    environment:
      <<: *settings
      APUS_FLOATING_ADDRESS: ${BED_NETWORK:-172.30.92}.201/24
      APUS_LISTENERS: HOST://apus-1:9092,CONTAINERS://apus-1:19092,CONTROLLER://apus-1:9093,FLOATING://${BED_NETWORK:-172.30.92}.201:9095
      APUS_ADVERTISED_LISTENERS: >-
        HOST://localhost:${BROKER_PORT_1:-9092},CONTAINERS://apus-1:19092,FLOATING://${BED_NETWORK:-172.30.92}.201:9095
  apus-2:
    <<: *node
    environment:
      <<: *settings
      APUS_FLOATING_ADDRESS: ${BED_NETWORK:-172.30.92}.202/24
      APUS_LISTENERS: HOST://apus-2:9092,CONTAINERS://apus-2:19092,CONTROLLER://apus-2:9093,FLOATING://${BED_NETWORK:-172.30.92}.202:9095
      APUS_ADVERTISED_LISTENERS: >-
        HOST://localhost:${BROKER_PORT_2:-9094},CONTAINERS://apus-2:19092,FLOATING://${BED_NETWORK:-172.30.92}.202:9095
  apus-3:
    <<: *node
    environment:
      <<: *settings
      APUS_FLOATING_ADDRESS: ${BED_NETWORK:-172.30.92}.203/24
      APUS_LISTENERS: HOST://apus-3:9092,CONTAINERS://apus-3:19092,CONTROLLER://apus-3:9093,FLOATING://${BED_NETWORK:-172.30.92}.203:9095
      APUS_ADVERTISED_LISTENERS: >-
        HOST://localhost:${BROKER_PORT_3:-9096},CONTAINERS://apus-3:19092,FLOATING://${BED_NETWORK:-172.30.92}.203:9095
  client:
    environment:
      APUS_BOOTSTRAP: ${BED_NETWORK:-172.30.92}.201:9095,${BED_NETWORK:-172.30.92}.202:9095,${BED_NETWORK:-172.30.92}.203:9095

networks:
  default:
    ipam:
      config:
        # Containers get their fixed addresses from the lower half.
        - subnet: ${BED_NETWORK:-172.30.92}.0/24
          ip_range: ${BED_NETWORK:-172.30.92}.0/25
