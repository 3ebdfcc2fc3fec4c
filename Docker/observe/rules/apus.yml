# What somebody is woken for (severity: page) and what can wait for the morning (severity: ticket). Each has its section in
# Docs/runbooks.md; put the address in front under which your people read that file. A cluster is a job of Prometheus, and its name has to
# begin with "apus". Nothing here fires while nodes are restarted one after the other; Tests/Observe/alerts.yml shows when each does.
groups:
  - name: apus
    rules:
      # A partition with a replica in sync gets another leader within a second. One without replicas is away for as long as its broker restarts.
      - alert: ApusPartitionsOffline
        expr: max by (job) (apus_offline_partitions) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $value }} partition(s) of {{ $labels.job }} are offline: they have no leader.'
          runbook_url: Docs/runbooks.md#apuspartitionsoffline

      # Brokers that hear nothing from a controller stop acknowledging. Also true when no node at all answers. An election takes a second.
      - alert: ApusNoController
        expr: count by (job) (up{job=~"apus.*"}) unless on (job) sum by (job) (apus_active_controller) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.job }} does not have exactly one active controller: leader elections and writes stop.'
          runbook_url: Docs/runbooks.md#apusnocontroller

      # Producers give a record up after two minutes (delivery.timeout.ms), so that this must not wait longer.
      - alert: ApusUnderMinIsr
        expr: sum by (job) (apus_under_min_isr_partitions) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $value }} partition(s) of {{ $labels.job }} are below min.insync.replicas and reject acks=all writes.'
          runbook_url: Docs/runbooks.md#apusunderminisr

      - alert: ApusRepairBlocked
        expr: max by (job) (apus_replica_repair_blocked) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Self-repair of {{ $labels.job }} is blocked.'
          runbook_url: Docs/runbooks.md#apusrepairblocked

      # Only what the brokers are to blame for; too few replicas have the alert above. Longer than the window: one refusal is not enough.
      - alert: ApusProduceRefused
        expr: >-
          sum by (job, instance, error)
          (rate(apus_produce_refused_total{error=~"KAFKA_STORAGE_ERROR|REQUEST_TIMED_OUT|UNKNOWN_SERVER_ERROR"}[2m])) > 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} keeps rejecting Produce requests with {{ $labels.error }}.'
          runbook_url: Docs/runbooks.md#apusproducerefused

      # A sync of a disk that is well takes milliseconds. Leaders that move hold requests back for less than a second.
      - alert: ApusProduceSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, le) (rate(apus_request_duration_seconds_bucket{api="Produce"}[5m]))) > 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: 'The p99 Produce latency of {{ $labels.job }} is {{ $value | humanizeDuration }}.'
          runbook_url: Docs/runbooks.md#apusproduceslow

      # Once disk.reserve.bytes are left, others lead what is on it, or records are refused. By the last hour's pace, as retention deletes in steps.
      - alert: ApusDiskFillsUp
        expr: >-
          apus_disk_free_bytes / apus_disk_bytes < 0.3
          and predict_linear(apus_disk_free_bytes[1h], 4 * 3600) < 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free and will fill within 4 hours.'
          runbook_url: Docs/runbooks.md#apusdiskfillsup

      # It has happened, but what the others still have is lost for good only when they come back.
      - alert: ApusUncleanElection
        expr: sum by (job) (increase(apus_leader_elections_total{reason="uncleanElection"}[15m])) > 0
        labels: {severity: page}
        annotations:
          summary: 'Unclean leader election in {{ $labels.job }}: acknowledged records may be lost.'
          runbook_url: Docs/runbooks.md#apusuncleanelection

      # Its partitions are led by others. The next one to fail may be one too many.
      - alert: ApusNodeDown
        expr: up{job=~"apus.*"} == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Node {{ $labels.instance }} of {{ $labels.job }} is unreachable.'
          runbook_url: Docs/runbooks.md#apusnodedown

      # It may still check its logs after a crash, or not reach the controller. While a node is down this says nothing new.
      - alert: ApusBrokerFenced
        expr: >-
          max by (job) (apus_fenced_brokers) > 0
          unless on (job) up{job=~"apus.*"} == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'All nodes of {{ $labels.job }} are up, but {{ $value }} broker(s) are fenced.'
          runbook_url: Docs/runbooks.md#apusbrokerfenced

      # Each time producers and consumers wait. Orderly stops do not count. increase() is a little above what was counted: 4.5 means five.
      - alert: ApusBrokersKeepFailing
        expr: sum by (job) (increase(apus_brokers_fenced_total{cause=~"sessionEnded|processDead"}[30m])) > 4.5
        labels: {severity: ticket}
        annotations:
          summary: 'Brokers of {{ $labels.job }} crashed or missed heartbeats {{ $value | printf "%.0f" }} times in 30 minutes.'
          runbook_url: Docs/runbooks.md#apusbrokerskeepfailing

      # While a node is down this says nothing new. Long enough for a replica to fetch what it missed.
      - alert: ApusSlowBroker
        expr: sum by (job) (increase(apus_leader_elections_total{reason="slowBroker"}[1h])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Leaders of {{ $labels.job }} were moved away from a slow broker in the last hour.'
          runbook_url: Docs/runbooks.md#apusslowbroker

      - alert: ApusUnderReplicated
        expr: >-
          sum by (job) (apus_under_replicated_partitions) > 0
          unless on (job) up{job=~"apus.*"} == 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: 'All nodes of {{ $labels.job }} are up, but {{ $value }} partition(s) are under-replicated.'
          runbook_url: Docs/runbooks.md#apusunderreplicated

      - alert: ApusDiskFailed
        expr: apus_log_directory_failed > 0
        labels: {severity: ticket}
        annotations:
          summary: 'Log directory {{ $labels.directory }} on {{ $labels.instance }} has failed: its replicas are offline.'
          runbook_url: Docs/runbooks.md#apusdiskfailed

      # Repairs are tried again at least every ten minutes. Before the first one there is nothing to subtract.
      - alert: ApusRecordsDamaged
        expr: >-
          apus_damaged_ranges_total{state="found"} - ignoring (state)
          (apus_damaged_ranges_total{state="repaired"} or ignoring (state) 0 * apus_damaged_ranges_total{state="found"}) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has corrupt records that could not be repaired from another replica.'
          runbook_url: Docs/runbooks.md#apusrecordsdamaged

      - alert: ApusConnectionsRefused
        expr: sum by (job, instance, listener) (rate(apus_connections_refused_total[5m])) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} is rejecting connections on listener {{ $labels.listener }}.'
          runbook_url: Docs/runbooks.md#apusconnectionsrefused

      # Of groups that kept up within the last six hours: nobody is told for ever of one that was given up.
      - alert: ApusGroupBehind
        expr: >-
          max by (job, group) (apus_group_lag_seconds) > 900
          and min by (job, group) (min_over_time(apus_group_lag_seconds[6h])) < 300
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Consumer group {{ $labels.group }} of {{ $labels.job }} lags by {{ $value | humanizeDuration }}.'
          runbook_url: Docs/runbooks.md#apusgroupbehind

      - alert: ApusCertificateExpiring
        expr: min by (job, instance, listener, store) (apus_tls_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'A certificate in the {{ $labels.store }} store of {{ $labels.listener }} on {{ $labels.instance }} has under 14 days left.'
          runbook_url: Docs/runbooks.md#apuscertificateexpiring

      - alert: ApusTieredStorageFailing
        expr: sum by (job, kind) (apus_remote_failing_partitions + apus_remote_backup_failing) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Tiered storage of {{ $labels.job }} is failing: {{ $labels.kind }}.'
          runbook_url: Docs/runbooks.md#apustieredstoragefailing

      - alert: ApusUploadsBehind
        expr: max by (job) (apus_remote_upload_lag_seconds) > 900
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Uploads of {{ $labels.job }} lag by {{ $value | humanizeDuration }}.'
          runbook_url: Docs/runbooks.md#apusuploadsbehind

      - alert: ApusUnknownObjects
        expr: max by (job) (apus_remote_unknown_topics) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'The object store of {{ $labels.job }} has topics that the cluster does not know.'
          runbook_url: Docs/runbooks.md#apusunknownobjects

      - alert: ApusMirrorFailing
        expr: >-
          sum by (job, mirror) (apus_mirror_failing_partitions) > 0
          or sum by (job, mirror) (apus_mirror_problems) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Mirror {{ $labels.mirror }} of {{ $labels.job }} is failing.'
          runbook_url: Docs/runbooks.md#apusmirrorfailing

      - alert: ApusMirrorBehind
        expr: max by (job, mirror) (apus_mirror_lag_seconds) > 300
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Mirror {{ $labels.mirror }} of {{ $labels.job }} is over five minutes behind.'
          runbook_url: Docs/runbooks.md#apusmirrorbehind

      - alert: ApusMirrorIncomplete
        expr: max by (job, mirror) (apus_mirror_not_carried) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Mirror {{ $labels.mirror }} of {{ $labels.job }} does not carry some state.'
          runbook_url: Docs/runbooks.md#apusmirrorincomplete

      - alert: ApusQueueBlocked
        expr: sum by (job, group) (apus_share_blocked_partitions) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Share group {{ $labels.group }} of {{ $labels.job }} is blocked.'
          runbook_url: Docs/runbooks.md#apusqueueblocked

      - alert: ApusSchemaRegistryStale
        expr: min by (job, instance) (apus_schema_registry_current) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'The schema registry on {{ $labels.instance }} cannot read its topic.'
          runbook_url: Docs/runbooks.md#apusschemaregistrystale
