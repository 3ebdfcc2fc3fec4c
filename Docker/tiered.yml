# Put over compose.yml: tiered storage on the S3 server of the profile `s3`, with uploads every ten seconds.
#
#   docker compose -f Docker/compose.yml -f Docker/tiered.yml --profile s3 up --detach
x-tiered: &tiered
  environment:
    APUS_REMOTE_LOG_STORAGE_SYSTEM_ENABLE: "true"
    APUS_REMOTE_STORAGE_URL: s3://apus/bed
    APUS_REMOTE_STORAGE_S3_ENDPOINT: http://s3:9000
    APUS_REMOTE_LOG_MANAGER_TASK_INTERVAL_MS: 2000
    APUS_REMOTE_LOG_UPLOAD_INTERVAL_MS: 10000
    AWS_ACCESS_KEY_ID: apus-bed
    AWS_SECRET_ACCESS_KEY: apus-bed-password

services:
  apus-1: *tiered
  apus-2: *tiered
  apus-3: *tiered
