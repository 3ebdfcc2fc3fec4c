# The test bed: three nodes that are broker and controller at once, and a client that keeps orders flowing. Clients of this machine begin
# with localhost:9092, localhost:9094 or localhost:9096, containers of the same network with apus-1:19092. See Docs/testbed.md.
#
#   docker compose -f Docker/compose.yml up --detach
#   docker compose -f Docker/compose.yml --profile observe up --detach       # with Prometheus and Grafana
x-image: &image
  image: ${BED_IMAGE:-apus-bed}
  build:
    context: ..
    dockerfile: Docker/Dockerfile
    target: bed
  init: true
  restart: unless-stopped
x-node: &node
  <<: *image
  labels:
    apus.bed: node
  # For `Docker/chaos`: its rules for the network, and what it does to the disk and the clock, which is gone after a restart.
  cap_add: [NET_ADMIN]
  tmpfs: /tmp
  stop_grace_period: 60s
x-settings: &settings
  APUS_PROCESS_ROLES: broker,controller
  APUS_CONTROLLER_QUORUM_VOTERS: 1@apus-1:9093,2@apus-2:9093,3@apus-3:9093
  APUS_CONTROLLER_LISTENER_NAMES: CONTROLLER
  APUS_LISTENERS: HOST://:9092,CONTAINERS://:19092,CONTROLLER://:9093
  APUS_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT
  APUS_INTER_BROKER_LISTENER_NAME: CONTAINERS
  APUS_DEFAULT_REPLICATION_FACTOR: 3
  APUS_MIN_INSYNC_REPLICAS: 2
  APUS_SCHEMA_REGISTRY_LISTENER: ":8081"
  # Of the health check, which asks the node itself.
  APUS_BOOTSTRAP: localhost:19092
  LD_PRELOAD: /usr/local/lib/faults.so
  FAULTS: /tmp/faults

services:
  apus-1:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_1:-9092}:9092"
      - "127.0.0.1:${HTTP_PORT_1:-9644}:9644"
      - "127.0.0.1:${REGISTRY_PORT_1:-8081}:8081"
    environment:
      <<: *settings
      APUS_NODE_ID: 1
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_1:-9092},CONTAINERS://apus-1:19092
    volumes:
      - apus-1:/var/lib/apus
  apus-2:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_2:-9094}:9092"
      - "127.0.0.1:${HTTP_PORT_2:-9645}:9644"
      - "127.0.0.1:${REGISTRY_PORT_2:-8082}:8081"
    environment:
      <<: *settings
      APUS_NODE_ID: 2
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_2:-9094},CONTAINERS://apus-2:19092
    volumes:
      - apus-2:/var/lib/apus
  apus-3:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_3:-9096}:9092"
      - "127.0.0.1:${HTTP_PORT_3:-9646}:9644"
      - "127.0.0.1:${REGISTRY_PORT_3:-8083}:8081"
    environment:
      <<: *settings
      APUS_NODE_ID: 3
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_3:-9096},CONTAINERS://apus-3:19092
    volumes:
      - apus-3:/var/lib/apus

  client:
    <<: *image
    labels:
      apus.bed: client
    entrypoint: orders
    # In place of the volume that the image asks for.
    tmpfs: /var/lib/apus
    healthcheck:
      disable: true
    environment:
      APUS_BOOTSTRAP: apus-1:19092,apus-2:19092,apus-3:19092

  prometheus:
    image: prom/prometheus:v3.1.0
    profiles: [observe]
    ports:
      - "127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"
    volumes:
      - ./observe/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./observe/rules:/etc/prometheus/rules:ro
      - prometheus:/prometheus
  grafana:
    image: grafana/grafana:11.4.0
    profiles: [observe]
    ports:
      - "127.0.0.1:${GRAFANA_PORT:-3000}:3000"
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Admin
      GF_PATHS_PROVISIONING: /etc/grafana/apus/provisioning
    volumes:
      - ./observe/grafana:/etc/grafana/apus:ro
      - grafana:/var/lib/grafana

  # tiered.yml makes the nodes use it.
  s3:
    image: quay.io/minio/minio:RELEASE.2025-01-20T14-49-07Z
    profiles: [s3]
    # The directory becomes a bucket.
    entrypoint: [sh, -c, mkdir -p /data/apus && exec minio server /data]
    ports:
      - "127.0.0.1:${S3_PORT:-9000}:9000"
    environment:
      MINIO_ROOT_USER: apus-bed
      MINIO_ROOT_PASSWORD: apus-bed-password
      MINIO_UPDATE: "off"
      MINIO_BROWSER: "off"
    volumes:
      - s3:/data

volumes:
  apus-1:
  apus-2:
  apus-3:
  prometheus:
  grafana:
  s3:
