# Put over compose.yml by `Docker/chaos up --zones`, which also adds the delay between the zones.
x-settings: &settings
  BED_ZONES: 1
  APUS_MIN_INSYNC_RACKS: 2
  APUS_LEADER_RACKS: a,b

services:
  apus-1:
    environment:
      <<: *settings
      APUS_BROKER_RACK: a
  apus-2:
    environment:
      <<: *settings
      APUS_BROKER_RACK: b
  apus-3:
    environment:
      <<: *settings
      APUS_BROKER_RACK: c
