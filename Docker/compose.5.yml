# A larger test bed: three controllers that are nothing else, and five brokers in three racks. It has the ports of compose.yml, so that one of
# the two can be up. `Docker/chaos` breaks these nodes as well.
#
#   docker compose -p apus5 -f Docker/compose.5.yml up --detach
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
x-controller: &controller
  <<: *node
  healthcheck:
    test: apus cluster controllers --bootstrap-controller localhost:9093 --timeout 3s
    interval: 5s
    timeout: 5s
x-common: &common
  APUS_CONTROLLER_QUORUM_VOTERS: 101@controller-1:9093,102@controller-2:9093,103@controller-3:9093
  APUS_CONTROLLER_LISTENER_NAMES: CONTROLLER
  APUS_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT
  LD_PRELOAD: /usr/local/lib/faults.so
  FAULTS: /tmp/faults
x-controllers: &controllers
  <<: *common
  APUS_PROCESS_ROLES: controller
  APUS_LISTENERS: CONTROLLER://:9093
x-brokers: &brokers
  <<: *common
  APUS_PROCESS_ROLES: broker
  APUS_LISTENERS: HOST://:9092,CONTAINERS://:19092
  APUS_INTER_BROKER_LISTENER_NAME: CONTAINERS
  APUS_DEFAULT_REPLICATION_FACTOR: 3
  APUS_MIN_INSYNC_REPLICAS: 2
  APUS_SCHEMA_REGISTRY_LISTENER: ":8081"
  APUS_BOOTSTRAP: localhost:19092

services:
  controller-1:
    <<: *controller
    ports:
      - "127.0.0.1:${HTTP_PORT_6:-9649}:9644"
    environment:
      <<: *controllers
      APUS_NODE_ID: 101
      APUS_BROKER_RACK: a
      APUS_ADVERTISED_LISTENERS: CONTROLLER://controller-1:9093
    volumes:
      - controller-1:/var/lib/apus
  controller-2:
    <<: *controller
    ports:
      - "127.0.0.1:${HTTP_PORT_7:-9650}:9644"
    environment:
      <<: *controllers
      APUS_NODE_ID: 102
      APUS_BROKER_RACK: b
      APUS_ADVERTISED_LISTENERS: CONTROLLER://controller-2:9093
    volumes:
      - controller-2:/var/lib/apus
  controller-3:
    <<: *controller
    ports:
      - "127.0.0.1:${HTTP_PORT_8:-9651}:9644"
    environment:
      <<: *controllers
      APUS_NODE_ID: 103
      APUS_BROKER_RACK: c
      APUS_ADVERTISED_LISTENERS: CONTROLLER://controller-3:9093
    volumes:
      - controller-3:/var/lib/apus

  broker-1:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_1:-9092}:9092"
      - "127.0.0.1:${HTTP_PORT_1:-9644}:9644"
      - "127.0.0.1:${REGISTRY_PORT_1:-8081}:8081"
    environment:
      <<: *brokers
      APUS_NODE_ID: 1
      APUS_BROKER_RACK: a
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_1:-9092},CONTAINERS://broker-1:19092
    volumes:
      - broker-1:/var/lib/apus
  broker-2:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_2:-9094}:9092"
      - "127.0.0.1:${HTTP_PORT_2:-9645}:9644"
      - "127.0.0.1:${REGISTRY_PORT_2:-8082}:8081"
    environment:
      <<: *brokers
      APUS_NODE_ID: 2
      APUS_BROKER_RACK: b
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_2:-9094},CONTAINERS://broker-2:19092
    volumes:
      - broker-2:/var/lib/apus
  broker-3:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_3:-9096}:9092"
      - "127.0.0.1:${HTTP_PORT_3:-9646}:9644"
      - "127.0.0.1:${REGISTRY_PORT_3:-8083}:8081"
    environment:
      <<: *brokers
      APUS_NODE_ID: 3
      APUS_BROKER_RACK: c
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_3:-9096},CONTAINERS://broker-3:19092
    volumes:
      - broker-3:/var/lib/apus
  broker-4:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_4:-9098}:9092"
      - "127.0.0.1:${HTTP_PORT_4:-9647}:9644"
      - "127.0.0.1:${REGISTRY_PORT_4:-8084}:8081"
    environment:
      <<: *brokers
      APUS_NODE_ID: 4
      APUS_BROKER_RACK: a
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_4:-9098},CONTAINERS://broker-4:19092
    volumes:
      - broker-4:/var/lib/apus
  broker-5:
    <<: *node
    ports:
      - "127.0.0.1:${BROKER_PORT_5:-9100}:9092"
      - "127.0.0.1:${HTTP_PORT_5:-9648}:9644"
      - "127.0.0.1:${REGISTRY_PORT_5:-8085}:8081"
    environment:
      <<: *brokers
      APUS_NODE_ID: 5
      APUS_BROKER_RACK: b
      APUS_ADVERTISED_LISTENERS: HOST://localhost:${BROKER_PORT_5:-9100},CONTAINERS://broker-5:19092
    volumes:
      - broker-5:/var/lib/apus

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
      APUS_BOOTSTRAP: broker-1:19092,broker-2:19092,broker-3:19092

volumes:
  controller-1:
  controller-2:
  controller-3:
  broker-1:
  broker-2:
  broker-3:
  broker-4:
  broker-5:
