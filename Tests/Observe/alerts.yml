# When each alert of Docker/observe/rules fires, and when it stays silent: `promtool test rules Tests/Observe/alerts.yml`.
rule_files: [../../Docker/observe/rules/apus.yml]
evaluation_interval: 15s
tests:
  # Three nodes, each stopped in good order and away for a minute, one after the other, with a minute between them: what the controller and
  # the leaders report meanwhile is what a real cluster reports. 15 s a step.
  - name: a rolling restart is nobody's business
    interval: 15s
    input_series:
      - {series: 'up{job="apus", instance="one"}', values: '1x20 0x3 1x60'}
      - {series: 'up{job="apus", instance="two"}', values: '1x28 0x3 1x52'}
      - {series: 'up{job="apus", instance="three"}', values: '1x36 0x3 1x44'}
      # The active controller is the first to stop.
      - {series: 'apus_active_controller{job="apus", instance="one"}', values: '1x20 stale _x2 0x12 1x43'}
      - {series: 'apus_active_controller{job="apus", instance="two"}', values: '0x20 1x7 stale _x2 0x52'}
      - {series: 'apus_active_controller{job="apus", instance="three"}', values: '0x28 1x7 stale _x2 0x44'}
      - {series: 'apus_offline_partitions{job="apus", instance="two"}', values: '_x21 0 1 0x5 stale'}
      - {series: 'apus_under_replicated_partitions{job="apus", instance="two"}', values: '0x20 8x4 0x3 stale _x2 0x3 8x4 0x50'}
      - {series: 'apus_under_replicated_partitions{job="apus", instance="three"}', values: '0x20 4x4 0x3 8x4 0x3 stale _x2 0x50'}
      - {series: 'apus_under_min_isr_partitions{job="apus", instance="two"}', values: '0x20 1x2 0x60'}
      - {series: 'apus_fenced_brokers{job="apus", instance="two"}', values: '_x21 1x3 0x3 stale'}
      - {series: 'apus_fenced_brokers{job="apus", instance="three"}', values: '_x29 1x3 0x3 stale'}
      - {series: 'apus_fenced_brokers{job="apus", instance="one"}', values: '_x37 1x3 0x40'}
      - {series: 'apus_brokers_fenced_total{job="apus", instance="two", cause="controlledShutdown"}', values: '0x20 1x7 stale'}
      - {series: 'apus_leader_elections_total{job="apus", instance="two", reason="controlledShutdown"}', values: '0x20 4x7 stale'}
      - {series: 'apus_leader_elections_total{job="apus", instance="two", reason="uncleanElection"}', values: '0x80'}
      - {series: 'apus_produce_refused_total{job="apus", instance="two", error="NOT_LEADER_OR_FOLLOWER"}', values: '0x20 0+9x60'}
      - {series: 'apus_produce_refused_total{job="apus", instance="two", error="REQUEST_TIMED_OUT"}', values: '0x20 1x60'}
      - {series: 'apus_request_duration_seconds_bucket{job="apus", instance="two", api="Produce", le="1"}', values: '0+99x80'}
      - {series: 'apus_request_duration_seconds_bucket{job="apus", instance="two", api="Produce", le="+Inf"}', values: '0+100x20 2050+100x60'}
      - {series: 'apus_connections_refused_total{job="apus", instance="two", listener="PLAINTEXT"}', values: '0x20 3x60'}
    promql_expr_test:
      # Nothing has ever fired, at whatever time.
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m}
      - {expr: 'count(count_over_time(ALERTS{alertstate="pending"}[20m])) > bool 0', eval_time: 20m, exp_samples: [{labels: '{}', value: 1}]}

  - name: a slow broker loses its leaderships
    interval: 1m
    input_series:
      - {series: 'apus_leader_elections_total{job="apus", instance="one", reason="slowBroker"}', values: '0x4 2x80'}
    alert_rule_test:
      - {alertname: ApusSlowBroker, eval_time: 4m}
      - alertname: ApusSlowBroker
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: apus, severity: ticket}
            exp_annotations:
              summary: 'Leaders of apus were moved away from a slow broker in the last hour.'
              runbook_url: Docs/runbooks.md#apusslowbroker
      - {alertname: ApusSlowBroker, eval_time: 70m}

  - name: partitions without a leader, for longer than an election takes
    interval: 15s
    input_series:
      - {series: 'apus_offline_partitions{job="apus", instance="one"}', values: '0x4 3x20'}
    alert_rule_test:
      - {alertname: ApusPartitionsOffline, eval_time: 2m}
      - alertname: ApusPartitionsOffline
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: apus, severity: page}
            exp_annotations:
              summary: '3 partition(s) of apus are offline: they have no leader.'
              runbook_url: Docs/runbooks.md#apuspartitionsoffline

  - name: no controller, as a majority is gone; two of them; and a cluster of which nothing answers
    interval: 15s
    input_series:
      - {series: 'up{job="apus-none", instance="one"}', values: '1x40'}
      - {series: 'apus_active_controller{job="apus-none", instance="one"}', values: '1x4 0x40'}
      - {series: 'up{job="apus-two", instance="one"}', values: '1x40'}
      - {series: 'apus_active_controller{job="apus-two", instance="one"}', values: '1x40'}
      - {series: 'apus_active_controller{job="apus-two", instance="two"}', values: '0x4 1x40'}
      - {series: 'up{job="apus-dark", instance="one"}', values: '1x4 0x40'}
      - {series: 'apus_active_controller{job="apus-dark", instance="one"}', values: '1x4 stale'}
      - {series: 'up{job="apus-well", instance="one"}', values: '1x40'}
      - {series: 'apus_active_controller{job="apus-well", instance="one"}', values: '1x40'}
      - {series: 'up{job="something else", instance="one"}', values: '1x40'}
    alert_rule_test:
      - {alertname: ApusNoController, eval_time: 2m}
      - alertname: ApusNoController
        eval_time: 3m
        exp_alerts:
          - exp_labels: {job: apus-none, severity: page}
            exp_annotations:
              summary: 'apus-none does not have exactly one active controller: leader elections and writes stop.'
              runbook_url: Docs/runbooks.md#apusnocontroller
          - exp_labels: {job: apus-two, severity: page}
            exp_annotations:
              summary: 'apus-two does not have exactly one active controller: leader elections and writes stop.'
              runbook_url: Docs/runbooks.md#apusnocontroller
          - exp_labels: {job: apus-dark, severity: page}
            exp_annotations:
              summary: 'apus-dark does not have exactly one active controller: leader elections and writes stop.'
              runbook_url: Docs/runbooks.md#apusnocontroller

  - name: too few replicas in sync, before producers give up
    interval: 15s
    input_series:
      - {series: 'apus_under_min_isr_partitions{job="apus", instance="one"}', values: '0x4 2x20'}
      - {series: 'apus_under_min_isr_partitions{job="apus", instance="two"}', values: '0x4 1x20'}
    alert_rule_test:
      - {alertname: ApusUnderMinIsr, eval_time: 2m}
      - alertname: ApusUnderMinIsr
        eval_time: 2m30s
        exp_alerts:
          - exp_labels: {job: apus, severity: page}
            exp_annotations:
              summary: '3 partition(s) of apus are below min.insync.replicas and reject acks=all writes.'
              runbook_url: Docs/runbooks.md#apusunderminisr

  - name: self-repair that stays blocked
    interval: 1m
    input_series:
      - {series: 'apus_replica_repair_blocked{job="apus", instance="one"}', values: '0 1x30'}
    alert_rule_test:
      - {alertname: ApusRepairBlocked, eval_time: 10m}
      - alertname: ApusRepairBlocked
        eval_time: 17m
        exp_alerts:
          - exp_labels: {job: apus, severity: ticket}
            exp_annotations:
              summary: 'Self-repair of apus is blocked.'
              runbook_url: Docs/runbooks.md#apusrepairblocked

  - name: refusals that go on, and neither one by itself nor what clients do wrong
    interval: 15s
    input_series:
      - {series: 'apus_produce_refused_total{job="apus", instance="full", error="KAFKA_STORAGE_ERROR"}', values: '0x4 0+5x40'}
      - {series: 'apus_produce_refused_total{job="apus", instance="once", error="REQUEST_TIMED_OUT"}', values: '0x4 1x40'}
      - {series: 'apus_produce_refused_total{job="apus", instance="client", error="MESSAGE_TOO_LARGE"}', values: '0+5x44'}
    alert_rule_test:
      - {alertname: ApusProduceRefused, eval_time: 4m}
      - alertname: ApusProduceRefused
        eval_time: 5m
        exp_alerts:
          - exp_labels: {job: apus, instance: full, error: KAFKA_STORAGE_ERROR, severity: page}
            exp_annotations:
              summary: 'full keeps rejecting Produce requests with KAFKA_STORAGE_ERROR.'
              runbook_url: Docs/runbooks.md#apusproducerefused

  - name: slow for minutes, and a Fetch that waits for records is not slow
    interval: 1m
    input_series:
      - {series: 'apus_request_duration_seconds_bucket{job="apus", instance="one", api="Produce", le="1"}', values: '0+100x10 1000+50x30'}
      - {series: 'apus_request_duration_seconds_bucket{job="apus", instance="one", api="Produce", le="3"}', values: '0+100x40'}
      - {series: 'apus_request_duration_seconds_bucket{job="apus", instance="one", api="Produce", le="+Inf"}', values: '0+100x40'}
      - {series: 'apus_request_duration_seconds_bucket{job="apus-idle", instance="one", api="Fetch", le="1"}', values: '0x40'}
      - {series: 'apus_request_duration_seconds_bucket{job="apus-idle", instance="one", api="Fetch", le="+Inf"}', values: '0+100x40'}
    alert_rule_test:
      - {alertname: ApusProduceSlow, eval_time: 19m}
      - alertname: ApusProduceSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, severity: page}
            exp_annotations:
              summary: 'The p99 Produce latency of apus is 2.96s.'
              runbook_url: Docs/runbooks.md#apusproduceslow

  # Of 100: one loses 1 in 4 minutes, one is nearly full and stays so, one only starts to be written to.
  - name: a disk that is full before morning
    interval: 4m
    input_series:
      - {series: 'apus_disk_free_bytes{job="apus", instance="fills", directory="/data"}', values: '50-1x40'}
      - {series: 'apus_disk_bytes{job="apus", instance="fills", directory="/data"}', values: '100x40'}
      - {series: 'apus_disk_free_bytes{job="apus", instance="steady", directory="/data"}', values: '5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6 5 6'}
      - {series: 'apus_disk_bytes{job="apus", instance="steady", directory="/data"}', values: '100x40'}
      - {series: 'apus_disk_free_bytes{job="apus", instance="new", directory="/data"}', values: '100-1x40'}
      - {series: 'apus_disk_bytes{job="apus", instance="new", directory="/data"}', values: '100x40'}
    alert_rule_test:
      - {alertname: ApusDiskFillsUp, eval_time: 80m}
      - alertname: ApusDiskFillsUp
        eval_time: 100m
        exp_alerts:
          - exp_labels: {job: apus, instance: fills, directory: /data, severity: page}
            exp_annotations:
              summary: '/data on fills has 25% free and will fill within 4 hours.'
              runbook_url: Docs/runbooks.md#apusdiskfillsup

  - name: one unclean election is enough, and others are none
    interval: 15s
    input_series:
      - {series: 'apus_leader_elections_total{job="apus", instance="one", reason="uncleanElection"}', values: '0x4 1x20'}
      - {series: 'apus_leader_elections_total{job="apus-well", instance="one", reason="brokerFenced"}', values: '0x4 8x20'}
      - {series: 'apus_leader_elections_total{job="apus-well", instance="one", reason="uncleanElection"}', values: '0x24'}
    alert_rule_test:
      - {alertname: ApusUncleanElection, eval_time: 1m}
      - alertname: ApusUncleanElection
        eval_time: 1m15s
        exp_alerts:
          - exp_labels: {job: apus, severity: page}
            exp_annotations:
              summary: 'Unclean leader election in apus: acknowledged records may be lost.'
              runbook_url: Docs/runbooks.md#apusuncleanelection

  - name: a node that does not answer, and a broker that runs and may not lead
    interval: 1m
    input_series:
      - {series: 'up{job="apus", instance="dead"}', values: '1x4 0x30'}
      - {series: 'up{job="apus", instance="well"}', values: '1x34'}
      # That this one is fenced says nothing new.
      - {series: 'apus_fenced_brokers{job="apus", instance="well"}', values: '0x4 1x30'}
      - {series: 'up{job="apus-stuck", instance="one"}', values: '1x34'}
      - {series: 'apus_fenced_brokers{job="apus-stuck", instance="one"}', values: '0x4 1x30'}
      - {series: 'up{job="something else", instance="dead"}', values: '0x34'}
    alert_rule_test:
      - {alertname: ApusNodeDown, eval_time: 14m}
      - {alertname: ApusBrokerFenced, eval_time: 14m}
      - alertname: ApusNodeDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: apus, instance: dead, severity: ticket}
            exp_annotations:
              summary: 'Node dead of apus is unreachable.'
              runbook_url: Docs/runbooks.md#apusnodedown
      - alertname: ApusBrokerFenced
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: apus-stuck, severity: ticket}
            exp_annotations:
              summary: 'All nodes of apus-stuck are up, but 1 broker(s) are fenced.'
              runbook_url: Docs/runbooks.md#apusbrokerfenced

  - name: brokers that fail again and again, and not five that are stopped
    interval: 1m
    input_series:
      - {series: 'apus_brokers_fenced_total{job="apus", instance="one", cause="processDead"}', values: '0x4 1x4 2x4 3x40'}
      - {series: 'apus_brokers_fenced_total{job="apus", instance="one", cause="sessionEnded"}', values: '0x20 1x4 2x40'}
      - {series: 'apus_brokers_fenced_total{job="apus-well", instance="one", cause="controlledShutdown"}', values: '0+1x60'}
      - {series: 'apus_brokers_fenced_total{job="apus-well", instance="one", cause="processDead"}', values: '0x4 3x60'}
    alert_rule_test:
      - {alertname: ApusBrokersKeepFailing, eval_time: 25m}
      - alertname: ApusBrokersKeepFailing
        eval_time: 27m
        exp_alerts:
          - exp_labels: {job: apus, severity: ticket}
            exp_annotations:
              summary: 'Brokers of apus crashed or missed heartbeats 5 times in 30 minutes.'
              runbook_url: Docs/runbooks.md#apusbrokerskeepfailing
      - {alertname: ApusBrokersKeepFailing, eval_time: 50m}

  - name: replicas that do not keep up while every node runs
    interval: 1m
    input_series:
      - {series: 'up{job="apus", instance="one"}', values: '1x60'}
      - {series: 'apus_under_replicated_partitions{job="apus", instance="one"}', values: '0x4 7x60'}
      # Here a node is down, which has its own alert.
      - {series: 'up{job="apus-two", instance="one"}', values: '1x60'}
      - {series: 'up{job="apus-two", instance="two"}', values: '0x60'}
      - {series: 'apus_under_replicated_partitions{job="apus-two", instance="one"}', values: '7x60'}
    alert_rule_test:
      - {alertname: ApusUnderReplicated, eval_time: 34m}
      - alertname: ApusUnderReplicated
        eval_time: 36m
        exp_alerts:
          - exp_labels: {job: apus, severity: ticket}
            exp_annotations:
              summary: 'All nodes of apus are up, but 7 partition(s) are under-replicated.'
              runbook_url: Docs/runbooks.md#apusunderreplicated

  - name: a disk that has failed
    interval: 15s
    input_series:
      - {series: 'apus_log_directory_failed{job="apus", instance="one", directory="/disk1"}', values: '0x40'}
      - {series: 'apus_log_directory_failed{job="apus", instance="one", directory="/disk2"}', values: '0x4 1x40'}
    alert_rule_test:
      - {alertname: ApusDiskFailed, eval_time: 1m}
      - alertname: ApusDiskFailed
        eval_time: 1m15s
        exp_alerts:
          - exp_labels: {job: apus, instance: one, directory: /disk2, severity: ticket}
            exp_annotations:
              summary: 'Log directory /disk2 on one has failed: its replicas are offline.'
              runbook_url: Docs/runbooks.md#apusdiskfailed

  - name: records that cannot be repaired, and others that were
    interval: 5m
    input_series:
      # Nothing was ever repaired here, so that this is not counted.
      - {series: 'apus_damaged_ranges_total{job="apus", instance="one", state="found"}', values: '_x2 1x20'}
      - {series: 'apus_damaged_ranges_total{job="apus", instance="two", state="found"}', values: '0x2 3x20'}
      - {series: 'apus_damaged_ranges_total{job="apus", instance="two", state="repaired"}', values: '0x2 2x2 3x18'}
    alert_rule_test:
      - {alertname: ApusRecordsDamaged, eval_time: 35m}
      - alertname: ApusRecordsDamaged
        eval_time: 50m
        exp_alerts:
          - exp_labels: {job: apus, instance: one, severity: ticket}
            exp_annotations:
              summary: 'one has corrupt records that could not be repaired from another replica.'
              runbook_url: Docs/runbooks.md#apusrecordsdamaged

  - name: clients that are turned away all the time
    interval: 1m
    input_series:
      - {series: 'apus_connections_refused_total{job="apus", instance="one", listener="PLAINTEXT"}', values: '0x4 0+3x30'}
      - {series: 'apus_connections_refused_total{job="apus", instance="two", listener="PLAINTEXT"}', values: '0x4 50x30'}
    alert_rule_test:
      - {alertname: ApusConnectionsRefused, eval_time: 14m}
      - alertname: ApusConnectionsRefused
        eval_time: 17m
        exp_alerts:
          - exp_labels: {job: apus, instance: one, listener: PLAINTEXT, severity: ticket}
            exp_annotations:
              summary: 'one is rejecting connections on listener PLAINTEXT.'
              runbook_url: Docs/runbooks.md#apusconnectionsrefused

  # "left" was given up yesterday, "slow" is always ten minutes behind.
  - name: a group that stopped reading
    interval: 1m
    input_series:
      - {series: 'apus_group_lag_seconds{job="apus", instance="one", group="stopped"}', values: '2x9 0+60x60'}
      - {series: 'apus_group_lag_seconds{job="apus", instance="one", group="left"}', values: '86400+60x70'}
      - {series: 'apus_group_lag_seconds{job="apus", instance="one", group="slow"}', values: '600x70'}
    alert_rule_test:
      - {alertname: ApusGroupBehind, eval_time: 34m}
      - alertname: ApusGroupBehind
        eval_time: 40m
        exp_alerts:
          - exp_labels: {job: apus, group: stopped, severity: ticket}
            exp_annotations:
              summary: 'Consumer group stopped of apus lags by 30m 0s.'
              runbook_url: Docs/runbooks.md#apusgroupbehind

  # Both have 14 days and 5 minutes left at the start. "two" is renewed.
  - name: a certificate that is not renewed
    interval: 1m
    input_series:
      - series: 'apus_tls_certificate_expiry_timestamp_seconds{job="apus", instance="one", listener="SSL", store="key"}'
        values: '1209900x30'
      - series: 'apus_tls_certificate_expiry_timestamp_seconds{job="apus", instance="two", listener="SSL", store="key"}'
        values: '1209900x10 9000000x20'
    alert_rule_test:
      - {alertname: ApusCertificateExpiring, eval_time: 14m}
      - alertname: ApusCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: apus, instance: one, listener: SSL, store: key, severity: ticket}
            exp_annotations:
              summary: 'A certificate in the key store of SSL on one has under 14 days left.'
              runbook_url: Docs/runbooks.md#apuscertificateexpiring

  - name: a store that throttles briefly, and then denies access
    interval: 1m
    input_series:
      - {series: 'apus_remote_failing_partitions{job="apus", instance="one", kind="throttled"}', values: '3x4 0x40'}
      - {series: 'apus_remote_backup_failing{job="apus", instance="one", kind="throttled"}', values: '0x45'}
      - {series: 'apus_remote_failing_partitions{job="apus", instance="one", kind="denied"}', values: '0x45'}
      - {series: 'apus_remote_backup_failing{job="apus", instance="one", kind="denied"}', values: '0x9 1x35'}
      - {series: 'apus_remote_upload_lag_seconds{job="apus", instance="one"}', values: '0x9 0+60x35'}
    alert_rule_test:
      - {alertname: ApusTieredStorageFailing, eval_time: 15m}
      - alertname: ApusTieredStorageFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: apus, kind: denied, severity: ticket}
            exp_annotations:
              summary: 'Tiered storage of apus is failing: denied.'
              runbook_url: Docs/runbooks.md#apustieredstoragefailing
      - {alertname: ApusUploadsBehind, eval_time: 34m}
      - alertname: ApusUploadsBehind
        eval_time: 40m
        exp_alerts:
          - exp_labels: {job: apus, severity: ticket}
            exp_annotations:
              summary: 'Uploads of apus lag by 30m 0s.'
              runbook_url: Docs/runbooks.md#apusuploadsbehind

  # Each fault lasts two minutes, and then returns to stay.
  - name: mirrors, queues, the registry and unknown objects
    interval: 1m
    input_series:
      - {series: 'apus_remote_unknown_topics{job="apus"}', values: '1x2 0x9 1x20'}
      - {series: 'apus_mirror_failing_partitions{job="apus", mirror="m"}', values: '1x2 0x9 1x20'}
      - {series: 'apus_mirror_lag_seconds{job="apus", mirror="m"}', values: '400x2 1x9 400x20'}
      - {series: 'apus_mirror_not_carried{job="apus", mirror="m"}', values: '1x2 0x9 1x20'}
      - {series: 'apus_share_blocked_partitions{job="apus", group="workers"}', values: '1x2 0x9 1x20'}
      - {series: 'apus_schema_registry_current{job="apus", instance="one"}', values: '0x2 1x9 0x20'}
    alert_rule_test:
      - {alertname: ApusUnknownObjects, eval_time: 15m}
      - alertname: ApusUnknownObjects
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, severity: ticket}
            exp_annotations:
              summary: 'The object store of apus has topics that the cluster does not know.'
              runbook_url: Docs/runbooks.md#apusunknownobjects
      - {alertname: ApusMirrorFailing, eval_time: 15m}
      - alertname: ApusMirrorFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, mirror: m, severity: ticket}
            exp_annotations:
              summary: 'Mirror m of apus is failing.'
              runbook_url: Docs/runbooks.md#apusmirrorfailing
      - {alertname: ApusMirrorBehind, eval_time: 15m}
      - alertname: ApusMirrorBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, mirror: m, severity: ticket}
            exp_annotations:
              summary: 'Mirror m of apus is over five minutes behind.'
              runbook_url: Docs/runbooks.md#apusmirrorbehind
      - {alertname: ApusMirrorIncomplete, eval_time: 15m}
      - alertname: ApusMirrorIncomplete
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, mirror: m, severity: ticket}
            exp_annotations:
              summary: 'Mirror m of apus does not carry some state.'
              runbook_url: Docs/runbooks.md#apusmirrorincomplete
      - {alertname: ApusQueueBlocked, eval_time: 15m}
      - alertname: ApusQueueBlocked
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, group: workers, severity: ticket}
            exp_annotations:
              summary: 'Share group workers of apus is blocked.'
              runbook_url: Docs/runbooks.md#apusqueueblocked
      - {alertname: ApusSchemaRegistryStale, eval_time: 15m}
      - alertname: ApusSchemaRegistryStale
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: apus, instance: one, severity: ticket}
            exp_annotations:
              summary: 'The schema registry on one cannot read its topic.'
              runbook_url: Docs/runbooks.md#apusschemaregistrystale
