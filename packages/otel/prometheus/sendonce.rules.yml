# Recording and alert rules for @sendonce/otel's metrics. Load with `rule_files:`.
#
# The same metric has two names: OpenTelemetry's exporter for Node prints `messaging_client_operation_duration_bucket`, the Collector
# and Prometheus' own receiver add the unit, `messaging_client_operation_duration_seconds_bucket`. The rules take either.
#
# A counter appears when it first counts, with 1, and increase() of one that was not there before is 0. Alerts on rare events therefore take a
# series that is new at its value: `(x unless x offset 5m) or increase(x[5m])`.
groups:
  - name: sendonce-producer
    rules:
      - record: sendonce:sends:rate5m
        expr: sum by (job, messaging_destination_name) (rate(messaging_client_sent_messages_total[5m]))
      - record: sendonce:record_sends:rate5m
        expr: sum by (job, messaging_destination_name) (rate(sendonce_producer_record_sends_total[5m]))
      - record: sendonce:record_retries:rate5m
        expr: >-
          sum by (job, messaging_destination_name, sendonce_retry_class, error_type)
          (rate(sendonce_producer_record_retries_total[5m]))
      # Load: which part of what is put on the wire is there again.
      - record: sendonce:record_retry_ratio:rate5m
        expr: >-
          sum by (job, messaging_destination_name) (sendonce:record_retries:rate5m)
          / (sendonce:record_sends:rate5m > 0)
      - record: sendonce:attempts:rate5m
        expr: sum by (job, messaging_destination_name) (rate(sendonce_producer_batch_attempts_total[5m]))
      # Incidents: which part of the attempts is a repeat.
      - record: sendonce:resend_ratio:rate5m
        expr: >-
          sum by (job, messaging_destination_name) (rate(sendonce_producer_batch_attempts_total{sendonce_resend="true"}[5m]))
          / (sendonce:attempts:rate5m > 0)
      - record: sendonce:error_ratio:rate5m
        expr: >-
          sum by (job, messaging_destination_name) (rate(messaging_client_sent_messages_total{error_type!=""}[5m]))
          / (sendonce:sends:rate5m > 0)
      - record: sendonce:send_duration_seconds:p50
        expr: >-
          histogram_quantile(0.50, sum by (job, messaging_destination_name, le)
          (rate({__name__=~"messaging_client_operation_duration(_seconds)?_bucket", messaging_operation_name="send"}[5m])))
      - record: sendonce:send_duration_seconds:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, messaging_destination_name, le)
          (rate({__name__=~"messaging_client_operation_duration(_seconds)?_bucket", messaging_operation_name="send"}[5m])))
      - record: sendonce:attempt_duration_seconds:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, messaging_destination_name, le)
          (rate({__name__=~"sendonce_producer_attempt_duration(_seconds)?_bucket"}[5m])))
      - record: sendonce:transaction_duration_seconds:p50
        expr: >-
          histogram_quantile(0.50, sum by (job, le)
          (rate({__name__=~"sendonce_producer_transaction_duration(_seconds)?_bucket"}[5m])))
      - record: sendonce:transaction_duration_seconds:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, le)
          (rate({__name__=~"sendonce_producer_transaction_duration(_seconds)?_bucket"}[5m])))
      - record: sendonce:queue_duration_seconds:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, messaging_destination_name, le)
          (rate({__name__=~"sendonce_producer_queue_duration(_seconds)?_bucket"}[5m])))
      - record: sendonce:batch_attempts:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, messaging_destination_name, le)
          (rate(sendonce_producer_batch_attempt_count_bucket[5m])))
      - record: sendonce:batch_size_bytes:p50
        expr: >-
          histogram_quantile(0.50, sum by (job, messaging_destination_name, le)
          (rate({__name__=~"sendonce_producer_batch_size(_bytes)?_bucket"}[5m])))
      - record: sendonce:batch_records:p50
        expr: >-
          histogram_quantile(0.50, sum by (job, messaging_destination_name, le)
          (rate(sendonce_producer_batch_records_bucket[5m])))
      - record: sendonce:buffer_available_ratio
        expr: >-
          sum by (job, instance, messaging_client_id) ({__name__=~"sendonce_producer_buffer_available(_bytes)?"})
          / (sum by (job, instance, messaging_client_id) ({__name__=~"sendonce_producer_buffer_limit(_bytes)?"}) > 0)

  - name: sendonce-consumer
    rules:
      - record: sendonce:dedup_messages:rate5m
        expr: >-
          sum by (job, sendonce_dedup_namespace, sendonce_dedup_outcome)
          (rate(sendonce_consumer_dedup_messages_total[5m]))
      - record: sendonce:dedup_duplicate_ratio:rate5m
        expr: >-
          sum by (job, sendonce_dedup_namespace) (sendonce:dedup_messages:rate5m{sendonce_dedup_outcome="duplicate"})
          / (sum by (job, sendonce_dedup_namespace) (sendonce:dedup_messages:rate5m) > 0)
      - record: sendonce:process_duration_seconds:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, messaging_destination_name, le)
          (rate({__name__=~"messaging_process_duration(_seconds)?_bucket"}[5m])))
      - record: sendonce:dedup_duration_seconds:p99
        expr: >-
          histogram_quantile(0.99, sum by (job, sendonce_dedup_store, sendonce_dedup_operation, le)
          (rate({__name__=~"sendonce_consumer_dedup_duration(_seconds)?_bucket"}[5m])))

  - name: sendonce-producer-alerts
    rules:
      # Records that were dropped with their transaction are not among them: that is what an application aborts for.
      - alert: SendonceRecordsFailed
        expr: >-
          sum by (job, messaging_destination_name, error_type, sendonce_fate) (
          (sendonce_producer_record_errors_total{error_type!="TRANSACTION_ABORTED"} unless sendonce_producer_record_errors_total offset 5m)
          or increase(sendonce_producer_record_errors_total{error_type!="TRANSACTION_ABORTED"}[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: records failed with {{ $labels.error_type }} ({{ $labels.sendonce_fate }})'
          description: >-
            Retrying is over for these records. fate not-stored: sending them again is safe. fate unknown: look first, or let the
            consumer deduplicate by a business key. See docs/runbook.md, "Records failed".
      - alert: SendonceRetryRatioHigh
        expr: sendonce:resend_ratio:rate5m > 0.05 and sendonce:attempts:rate5m > 1
        for: 10m
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: {{ $value | humanizePercentage }} of the attempts are repeats'
          description: A failover passes in a minute; this lasts. Look at the retry classes. See docs/runbook.md, "Retries".
      - alert: SendonceDataLossSuspected
        expr: >-
          sum by (job, messaging_destination_name, sendonce_reason) (
          (sendonce_producer_data_loss_suspected_total unless sendonce_producer_data_loss_suspected_total offset 5m)
          or increase(sendonce_producer_data_loss_suspected_total[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: the broker does not have what it acknowledged ({{ $labels.sendonce_reason }})'
          description: Look for an unclean leader election or a log that was cut. See docs/runbook.md, "Out of order".
      - alert: SendonceSequenceErrors
        expr: >-
          sum by (job, error_type) (
          (sendonce_producer_sequence_errors_total{sendonce_cascade="false"}
          unless sendonce_producer_sequence_errors_total{sendonce_cascade="false"} offset 5m)
          or increase(sendonce_producer_sequence_errors_total{sendonce_cascade="false"}[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: 'A broker refused sequence numbers: {{ $labels.error_type }}'
          description: Not the echo of an earlier failure. See docs/runbook.md, "Out of order" and "Unknown producer".
      - alert: SendonceEpochBumps
        expr: >-
          sum by (job) (
          (sendonce_producer_epoch_bumps_total unless sendonce_producer_epoch_bumps_total offset 10m)
          or increase(sendonce_producer_epoch_bumps_total[10m])) > 3
        labels: { severity: warn }
        annotations:
          summary: '{{ $value | humanize }} epoch bumps in ten minutes'
          description: Each follows a batch whose fate was open. See docs/runbook.md, "Epoch bumps".
      - alert: SendonceDuplicatesWithoutRetries
        expr: >-
          sum by (job, messaging_destination_name) (increase(sendonce_producer_duplicates_total{sendonce_duplicate="confirmed"}[10m])) > 0
          unless sum by (job, messaging_destination_name) (increase(sendonce_producer_record_retries_total[10m])) > 0
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: the broker recognised repeats that nobody sent'
          description: A fault in the producer or in something between it and the broker. Please report it.
      - alert: SendonceProducerStopped
        expr: >-
          sum by (job, error_type) (
          (sendonce_producer_fatal_total unless sendonce_producer_fatal_total offset 5m)
          or increase(sendonce_producer_fatal_total[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: 'A producer has stopped for good: {{ $labels.error_type }}'
          description: Its sends fail until the process creates a new one. See docs/runbook.md, "Fenced".
      - alert: SendonceTransactionsUnknown
        expr: >-
          sum by (job) (
          (sendonce_producer_transactions_total{sendonce_transaction_outcome="unknown"} unless sendonce_producer_transactions_total offset 5m)
          or increase(sendonce_producer_transactions_total{sendonce_transaction_outcome="unknown"}[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: 'Transactions of {{ $labels.job }} were to be committed, and no answer says whether they are'
          description: Look for what they were to write before the same is done again. See docs/runbook.md, "Transactions".
      - alert: SendonceBufferAlmostFull
        expr: sendonce:buffer_available_ratio < 0.1
        for: 5m
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.messaging_client_id }}: less than a tenth of bufferMemory is free'
          description: Sends wait, and after maxBlockMs they fail. See docs/runbook.md, "Buffer full".
      - alert: SendonceManyAttempts
        expr: sendonce:batch_attempts:p99 >= 4
        for: 5m
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: one batch in a hundred takes four attempts or more'
          description: Compare with deliveryTimeoutMs before records fail. See docs/runbook.md, "Choosing a delivery timeout".
      - alert: SendonceSlowSends
        expr: sendonce:send_duration_seconds:p99 > 30
        for: 5m
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: p99 of a send is {{ $value | humanizeDuration }}'
          description: A quarter of the default deliveryTimeoutMs. Set the bound to yours. See docs/runbook.md, "Choosing a delivery timeout".
      - alert: SendonceRetriesUnprotected
        expr: >-
          sum by (job, messaging_destination_name) (
          (sendonce_producer_retries_unprotected_total unless sendonce_producer_retries_unprotected_total offset 5m)
          or increase(sendonce_producer_retries_unprotected_total[5m])) > 0
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: records are older than brokers remember a producer'
          description: A retry of such a record may be stored twice. See docs/runbook.md, "Old timestamps".
      - alert: SendonceProducerChurn
        expr: >-
          sum by (job, instance) (increase(sendonce_producer_created_total[10m])) > 10
          and sum by (job, instance) (increase(sendonce_producer_created_total[10m]))
          > 2 * sum by (job, instance) (sendonce_producer_active)
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.instance }} creates producers and throws them away'
          description: Each is a session of its own and stays in the brokers' memory for a day. See docs/runbook.md, "Producer churn".
      - alert: SendonceUnheardFailures
        expr: >-
          sum by (job, messaging_destination_name) (
          (sendonce_producer_record_unheard_total unless sendonce_producer_record_unheard_total offset 5m)
          or increase(sendonce_producer_record_unheard_total[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.messaging_destination_name }}: records failed and no code listened'
          description: enqueue was called without a callback. See docs/runbook.md, "Records failed".

  - name: sendonce-consumer-alerts
    rules:
      - alert: SendonceDedupStoreErrors
        expr: >-
          sum by (job, sendonce_dedup_store, sendonce_dedup_operation, error_type) (
          (sendonce_consumer_dedup_store_errors_total unless sendonce_consumer_dedup_store_errors_total offset 5m)
          or increase(sendonce_consumer_dedup_store_errors_total[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: 'The deduplication store {{ $labels.sendonce_dedup_store }} failed: {{ $labels.sendonce_dedup_operation }}, {{ $labels.error_type }}'
          description: Consumers stop rather than process unprotected. See docs/runbook.md, "Duplicates".
      - alert: SendonceDuplicateRatioHigh
        expr: sendonce:dedup_duplicate_ratio:rate5m > 0.01
        for: 15m
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.sendonce_dedup_namespace }}: {{ $value | humanizePercentage }} of the messages are duplicates'
          description: Caught, and yet somebody sends or reads twice. See docs/runbook.md, "Duplicates".
      - alert: SendonceDedupConflicts
        expr: >-
          sum by (job, sendonce_dedup_namespace) (
          (sendonce_consumer_dedup_messages_total{sendonce_dedup_outcome="conflict"}
          unless sendonce_consumer_dedup_messages_total{sendonce_dedup_outcome="conflict"} offset 5m)
          or increase(sendonce_consumer_dedup_messages_total{sendonce_dedup_outcome="conflict"}[5m])) > 0
        labels: { severity: page }
        annotations:
          summary: '{{ $labels.sendonce_dedup_namespace }}: one key, two payloads'
          description: Two business events share a key, or a resend changed its content. The second was not applied.
      - alert: SendonceLeasesLost
        expr: >-
          sum by (job, sendonce_dedup_namespace) (
          (sendonce_consumer_dedup_lease_losses_total unless sendonce_consumer_dedup_lease_losses_total offset 5m)
          or increase(sendonce_consumer_dedup_lease_losses_total[5m])) > 0
        labels: { severity: warn }
        annotations:
          summary: '{{ $labels.sendonce_dedup_namespace }}: a handler outlived its lease'
          description: Its effect may have happened twice. Raise leaseMs, or find out what blocks the process.
