# promtool test rules sendonce.rules.test.yml
rule_files: [sendonce.rules.yml]
evaluation_interval: 15s

tests:
  - name: a counter that appears with its first failure fires at once, and is quiet five minutes later
    interval: 15s
    input_series:
      - series: 'sendonce_producer_record_errors_total{job="payments", instance="a", messaging_destination_name="payments", error_type="DELIVERY_TIMEOUT", sendonce_fate="unknown"}'
        values: '_x40 1x60'
    alert_rule_test:
      - { alertname: SendonceRecordsFailed, eval_time: 9m, exp_alerts: [] }
      - alertname: SendonceRecordsFailed
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page, job: payments, messaging_destination_name: payments, error_type: DELIVERY_TIMEOUT, sendonce_fate: unknown }
            exp_annotations:
              summary: 'payments: records failed with DELIVERY_TIMEOUT (unknown)'
              description: >-
                These records failed permanently. With fate not-stored it is safe to resend them. With fate unknown, check first or let the
                consumer deduplicate by a business key. See docs/reference/runbook.md, "Records failed".
      - { alertname: SendonceRecordsFailed, eval_time: 16m, exp_alerts: [] }

  - name: a counter that was there fires when it grows
    interval: 15s
    input_series:
      - series: 'sendonce_producer_data_loss_suspected_total{job="payments", messaging_destination_name="payments", sendonce_reason="out-of-order"}'
        values: '2x60 3x60'
    alert_rule_test:
      - { alertname: SendonceDataLossSuspected, eval_time: 14m, exp_alerts: [] }
      - alertname: SendonceDataLossSuspected
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: page, job: payments, messaging_destination_name: payments, sendonce_reason: out-of-order }
            exp_annotations:
              summary: 'payments: a broker has lost acknowledged records (out-of-order)'
              description: Check for an unclean leader election or log truncation. See docs/reference/runbook.md, "Out of order".

  - name: a failover of a minute raises no retry alert, a quarter of an hour of retries does
    interval: 15s
    input_series:
      - series: 'sendonce_producer_batch_attempts_total{job="payments", messaging_destination_name="payments", sendonce_attempt_outcome="stored", sendonce_resend="false"}'
        values: '0+150x160'
      - series: 'sendonce_producer_batch_attempts_total{job="payments", messaging_destination_name="payments", sendonce_attempt_outcome="failed", sendonce_resend="true"}'
        values: '0x20 0+50x4 200x36 200+30x60'
    promql_expr_test:
      - expr: sendonce:resend_ratio:rate5m > bool 0.05
        eval_time: 7m
        exp_samples:
          - labels: '{job="payments", messaging_destination_name="payments"}'
            value: 1
    alert_rule_test:
      - { alertname: SendonceRetryRatioHigh, eval_time: 12m, exp_alerts: [] }
      - alertname: SendonceRetryRatioHigh
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warn, job: payments, messaging_destination_name: payments }
            exp_annotations:
              summary: 'payments: 16.67% of attempts are retries'
              description: This has lasted longer than a failover, which takes about a minute. Check the retry classes. See docs/reference/runbook.md, "Retries".

  - name: few attempts raise no retry alert, however many of them are repeats
    interval: 15s
    input_series:
      - series: 'sendonce_producer_batch_attempts_total{job="payments", messaging_destination_name="payments", sendonce_attempt_outcome="failed", sendonce_resend="true"}'
        values: '0+5x120'
    alert_rule_test:
      - { alertname: SendonceRetryRatioHigh, eval_time: 29m, exp_alerts: [] }

  - name: ratios of records and of errors have their own denominators
    interval: 15s
    input_series:
      - series: 'sendonce_producer_record_sends_total{job="payments", messaging_destination_name="payments"}'
        values: '0+200x60'
      - series: 'sendonce_producer_record_retries_total{job="payments", messaging_destination_name="payments", sendonce_retry_class="leadership", error_type="NOT_LEADER_OR_FOLLOWER"}'
        values: '0+30x60'
      - series: 'sendonce_producer_record_retries_total{job="payments", messaging_destination_name="payments", sendonce_retry_class="ambiguous", error_type="REQUEST_TIMEOUT"}'
        values: '0+20x60'
      - series: 'messaging_client_sent_messages_total{job="payments", messaging_destination_name="payments"}'
        values: '0+135x60'
      - series: 'messaging_client_sent_messages_total{job="payments", messaging_destination_name="payments", error_type="DELIVERY_TIMEOUT"}'
        values: '0+15x60'
    promql_expr_test:
      - expr: sendonce:record_retry_ratio:rate5m
        eval_time: 10m
        exp_samples:
          - labels: 'sendonce:record_retry_ratio:rate5m{job="payments", messaging_destination_name="payments"}'
            value: 0.25
      - expr: sendonce:error_ratio:rate5m
        eval_time: 10m
        exp_samples:
          - labels: 'sendonce:error_ratio:rate5m{job="payments", messaging_destination_name="payments"}'
            value: 0.1

  - name: histograms count under either name, with or without the unit
    interval: 15s
    input_series:
      - series: 'messaging_client_operation_duration_bucket{job="node", messaging_destination_name="payments", messaging_operation_name="send", le="0.01"}'
        values: '0+50x60'
      - series: 'messaging_client_operation_duration_bucket{job="node", messaging_destination_name="payments", messaging_operation_name="send", le="+Inf"}'
        values: '0+50x60'
      - series: 'messaging_client_operation_duration_seconds_bucket{job="collector", messaging_destination_name="payments", messaging_operation_name="send", le="0.01"}'
        values: '0+50x60'
      - series: 'messaging_client_operation_duration_seconds_bucket{job="collector", messaging_destination_name="payments", messaging_operation_name="send", le="+Inf"}'
        values: '0+50x60'
    promql_expr_test:
      - expr: sendonce:send_duration_seconds:p50
        eval_time: 10m
        exp_samples:
          - labels: 'sendonce:send_duration_seconds:p50{job="node", messaging_destination_name="payments"}'
            value: 0.005
          - labels: 'sendonce:send_duration_seconds:p50{job="collector", messaging_destination_name="payments"}'
            value: 0.005

  - name: out of order behind a failed batch is no alarm, out of order of the oldest is
    interval: 15s
    input_series:
      - series: 'sendonce_producer_sequence_errors_total{job="payments", error_type="OUT_OF_ORDER_SEQUENCE_NUMBER", sendonce_cascade="true"}'
        values: '_x20 4x60'
      - series: 'sendonce_producer_sequence_errors_total{job="payments", error_type="OUT_OF_ORDER_SEQUENCE_NUMBER", sendonce_cascade="false"}'
        values: '_x40 1x40'
    alert_rule_test:
      - { alertname: SendonceSequenceErrors, eval_time: 6m, exp_alerts: [] }
      - alertname: SendonceSequenceErrors
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page, job: payments, error_type: OUT_OF_ORDER_SEQUENCE_NUMBER }
            exp_annotations:
              summary: 'A broker rejected a sequence number, producer ID or epoch: OUT_OF_ORDER_SEQUENCE_NUMBER'
              description: The error was not caused by an earlier failed batch. See docs/reference/runbook.md, "Out of order" and "Unknown producer".

  - name: three epoch bumps are borne, a fourth within ten minutes is not
    interval: 15s
    input_series:
      - series: 'sendonce_producer_epoch_bumps_total{job="payments", sendonce_reason="delivery-timeout"}'
        values: '_x20 3x20 5x60'
    alert_rule_test:
      - { alertname: SendonceEpochBumps, eval_time: 9m, exp_alerts: [] }
      - alertname: SendonceEpochBumps
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warn, job: payments }
            exp_annotations:
              summary: 5 epoch bumps in ten minutes
              description: Each bump follows a batch whose delivery status had to be resolved. See docs/reference/runbook.md, "Epoch bumps".

  - name: duplicates that retries explain are no alarm, those without are
    interval: 15s
    input_series:
      - series: 'sendonce_producer_duplicates_total{job="healthy", messaging_destination_name="payments", sendonce_duplicate="confirmed"}'
        values: '0+1x80'
      - series: 'sendonce_producer_record_retries_total{job="healthy", messaging_destination_name="payments", sendonce_retry_class="ambiguous"}'
        values: '0+2x80'
      - series: 'sendonce_producer_duplicates_total{job="broken", messaging_destination_name="payments", sendonce_duplicate="confirmed"}'
        values: '0+1x80'
    alert_rule_test:
      - alertname: SendonceDuplicatesWithoutRetries
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: page, job: broken, messaging_destination_name: payments }
            exp_annotations:
              summary: 'payments: the broker saw duplicates although the producer made no retries'
              description: This indicates a bug in the producer or in a proxy between it and the broker. Please report it.

  - name: a buffer that stays almost full is a warning, under either name
    interval: 15s
    input_series:
      - series: 'sendonce_producer_buffer_available{job="node", instance="a", messaging_client_id="api"}'
        values: '32x20 2x60'
      - series: 'sendonce_producer_buffer_limit{job="node", instance="a", messaging_client_id="api"}'
        values: '32x80'
      - series: 'sendonce_producer_buffer_available_bytes{job="collector", instance="b", messaging_client_id="api"}'
        values: '32x20 2x60'
      - series: 'sendonce_producer_buffer_limit_bytes{job="collector", instance="b", messaging_client_id="api"}'
        values: '32x80'
    alert_rule_test:
      - { alertname: SendonceBufferAlmostFull, eval_time: 8m, exp_alerts: [] }
      - alertname: SendonceBufferAlmostFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warn, job: node, instance: a, messaging_client_id: api }
            exp_annotations:
              summary: 'api: less than 10% of bufferMemory is free'
              description: When it is full, sends block and then fail after maxBlockMs. See docs/reference/runbook.md, "Buffer full".
          - exp_labels: { severity: warn, job: collector, instance: b, messaging_client_id: api }
            exp_annotations:
              summary: 'api: less than 10% of bufferMemory is free'
              description: When it is full, sends block and then fail after maxBlockMs. See docs/reference/runbook.md, "Buffer full".

  - name: many producers that live are no churn, many that come and go are
    interval: 15s
    input_series:
      - series: 'sendonce_producer_created_total{job="payments", instance="pool"}'
        values: '0x20 20x60'
      - series: 'sendonce_producer_active{job="payments", instance="pool"}'
        values: '0x20 20x60'
      - series: 'sendonce_producer_created_total{job="payments", instance="churn"}'
        values: '0+1x80'
      - series: 'sendonce_producer_active{job="payments", instance="churn"}'
        values: '1x80'
    alert_rule_test:
      - alertname: SendonceProducerChurn
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warn, job: payments, instance: churn }
            exp_annotations:
              summary: churn creates many short-lived producers
              description: Each gets its own producer ID, whose state stays in broker memory for a day. See docs/reference/runbook.md, "Producer churn".

  - name: batches that take four attempts, and sends that take half a minute, are warnings
    interval: 15s
    input_series:
      - series: 'sendonce_producer_batch_attempt_count_bucket{job="payments", messaging_destination_name="payments", le="1"}'
        values: '0+90x80'
      - series: 'sendonce_producer_batch_attempt_count_bucket{job="payments", messaging_destination_name="payments", le="5"}'
        values: '0+100x80'
      - series: 'sendonce_producer_batch_attempt_count_bucket{job="payments", messaging_destination_name="payments", le="+Inf"}'
        values: '0+100x80'
      - series: 'messaging_client_operation_duration_bucket{job="payments", messaging_destination_name="payments", messaging_operation_name="send", le="30"}'
        values: '0+90x80'
      - series: 'messaging_client_operation_duration_bucket{job="payments", messaging_destination_name="payments", messaging_operation_name="send", le="60"}'
        values: '0+100x80'
      - series: 'messaging_client_operation_duration_bucket{job="payments", messaging_destination_name="payments", messaging_operation_name="send", le="+Inf"}'
        values: '0+100x80'
    alert_rule_test:
      - alertname: SendonceManyAttempts
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warn, job: payments, messaging_destination_name: payments }
            exp_annotations:
              summary: 'payments: at least 1% of batches need four or more attempts'
              description: Check that deliveryTimeoutMs leaves room for these retries, before records start to fail. See docs/reference/runbook.md, "Choosing a delivery timeout".
      - alertname: SendonceSlowSends
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: warn, job: payments, messaging_destination_name: payments }
            exp_annotations:
              summary: 'payments: p99 send latency is 57s'
              description: The threshold is a quarter of the default deliveryTimeoutMs. Adjust it to your setting. See docs/reference/runbook.md, "Choosing a delivery timeout".

  - name: records that were dropped with their transaction raise no alert
    interval: 15s
    input_series:
      - series: 'sendonce_producer_record_errors_total{job="payments", messaging_destination_name="payments", error_type="TRANSACTION_ABORTED", sendonce_fate="not-stored"}'
        values: '_x20 1+1x40'
    alert_rule_test:
      - { alertname: SendonceRecordsFailed, eval_time: 6m, exp_alerts: [] }
      - { alertname: SendonceRecordsFailed, eval_time: 12m, exp_alerts: [] }

  - name: rare events of producers fire the first time they ever happen
    interval: 15s
    input_series:
      - series: 'sendonce_producer_transactions_total{job="payments", sendonce_transaction_outcome="committed"}'
        values: '0+10x60'
      - series: 'sendonce_producer_transactions_total{job="payments", sendonce_transaction_outcome="aborted", error_type="TypeError"}'
        values: '0+1x60'
      - series: 'sendonce_producer_transactions_total{job="payments", sendonce_transaction_outcome="unknown", error_type="COMMIT_UNKNOWN"}'
        values: '_x20 1x40'
      - series: 'sendonce_producer_fatal_total{job="payments", error_type="PRODUCER_FENCED"}'
        values: '_x20 1x40'
      - series: 'sendonce_producer_retries_unprotected_total{job="payments", messaging_destination_name="history"}'
        values: '_x20 1x40'
      - series: 'sendonce_producer_record_unheard_total{job="payments", messaging_destination_name="clicks"}'
        values: '_x20 7x40'
    alert_rule_test:
      - alertname: SendonceProducerStopped
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: page, job: payments, error_type: PRODUCER_FENCED }
            exp_annotations:
              summary: 'A producer has stopped permanently: PRODUCER_FENCED'
              description: Its sends fail until the process creates a new one. See docs/reference/runbook.md, "Fenced".
      - { alertname: SendonceTransactionsUnknown, eval_time: 4m, exp_alerts: [] }
      - alertname: SendonceTransactionsUnknown
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: page, job: payments }
            exp_annotations:
              summary: 'Transactions of payments have an unknown commit outcome'
              description: Check whether their records were committed before retrying them. See docs/reference/runbook.md, "Transactions".
      - alertname: SendonceRetriesUnprotected
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warn, job: payments, messaging_destination_name: history }
            exp_annotations:
              summary: 'history: record timestamps are near or beyond producer ID expiration'
              description: A retry of such a record may be written twice. See docs/reference/runbook.md, "Old timestamps".
      - alertname: SendonceUnheardFailures
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: page, job: payments, messaging_destination_name: clicks }
            exp_annotations:
              summary: 'clicks: record failures were not handled'
              description: enqueue was called without a callback. See docs/reference/runbook.md, "Records failed".

  - name: a deduplicator's store errors, conflicts, lost leases and lasting duplicates are reported
    interval: 15s
    input_series:
      - series: 'sendonce_consumer_dedup_store_errors_total{job="ledger", sendonce_dedup_store="postgres", sendonce_dedup_operation="transaction", error_type="STORE_UNAVAILABLE"}'
        values: '_x20 1x100'
      - series: 'sendonce_consumer_dedup_messages_total{job="ledger", sendonce_dedup_namespace="ledger", sendonce_dedup_outcome="conflict", sendonce_dedup_store="postgres"}'
        values: '_x20 1x100'
      - series: 'sendonce_consumer_dedup_lease_losses_total{job="ledger", sendonce_dedup_namespace="notify"}'
        values: '_x20 1x100'
      - series: 'sendonce_consumer_dedup_messages_total{job="ledger", sendonce_dedup_namespace="ledger", sendonce_dedup_outcome="processed", sendonce_dedup_store="postgres"}'
        values: '0+98x120'
      - series: 'sendonce_consumer_dedup_messages_total{job="ledger", sendonce_dedup_namespace="ledger", sendonce_dedup_outcome="duplicate", sendonce_dedup_store="postgres"}'
        values: '0+2x120'
    alert_rule_test:
      - alertname: SendonceDedupStoreErrors
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: page, job: ledger, sendonce_dedup_store: postgres, sendonce_dedup_operation: transaction, error_type: STORE_UNAVAILABLE }
            exp_annotations:
              summary: 'The deduplication store postgres failed: transaction, STORE_UNAVAILABLE'
              description: Consumers stop rather than process messages without deduplication. See docs/reference/runbook.md, "Duplicates".
      - alertname: SendonceDedupConflicts
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: page, job: ledger, sendonce_dedup_namespace: ledger }
            exp_annotations:
              summary: 'ledger: an idempotency key was reused with a different payload'
              description: Two business events share a key, or a resend changed its content. The second was not applied.
      - alertname: SendonceLeasesLost
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, sendonce_dedup_namespace: notify }
            exp_annotations:
              summary: 'notify: a handler outlived its lease'
              description: Its effect may have happened twice. Raise leaseMs, or find out what blocks the process.
      - { alertname: SendonceDuplicateRatioHigh, eval_time: 10m, exp_alerts: [] }
      - alertname: SendonceDuplicateRatioHigh
        eval_time: 29m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, sendonce_dedup_namespace: ledger }
            exp_annotations:
              summary: 'ledger: 2% of the messages are duplicates'
              description: They were skipped, but something produces or consumes messages twice. See docs/reference/runbook.md, "Duplicates".

  - name: waiting keys warn when they last, also with a new error, and page after 12 hours
    interval: 1m
    input_series:
      - series: 'sendonce_consumer_keys_waiting{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments", error_type="ETIMEDOUT"}'
        values: '1 1 0 0 0 2x7 0x20'
      - series: 'sendonce_consumer_keys_waiting{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments", error_type="ECONNREFUSED"}'
        values: '0x12 2x20'
      - series: 'sendonce_consumer_keys_oldest_age{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments"}'
        values: '42000+60x30'
    alert_rule_test:
      - { alertname: SendonceKeysWaiting, eval_time: 17m, exp_alerts: [] }
      - alertname: SendonceKeysWaiting
        eval_time: 21m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments }
            exp_annotations:
              summary: 'ledger: keys of payments wait for a retry'
              description: Their later messages are held back. See docs/reference/runbook.md, "Keys are waiting".
      - { alertname: SendonceWaitingMessageOld, eval_time: 21m, exp_alerts: [] }
      - alertname: SendonceWaitingMessageOld
        eval_time: 27m
        exp_alerts:
          - exp_labels: { severity: page, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments }
            exp_annotations:
              summary: 'ledger: a waiting message of payments is over 12 hours old'
              description: It is lost once the topic's retention ends. Keep the threshold below half of that. See docs/reference/runbook.md, "Keys are waiting".

  - name: blocked partitions, consumers that are not ready and unknown lag alert only when they last
    interval: 1m
    input_series:
      - series: 'sendonce_consumer_partitions_blocked{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments"}'
        values: '1 1 0 0 0 1x30'
      - series: 'sendonce_consumer_active{job="ledger", instance="a", messaging_consumer_group_name="ledger"}'
        values: '1x35'
      - series: 'sendonce_consumer_ready{job="ledger", instance="a", messaging_consumer_group_name="ledger"}'
        values: '0 0 1 1 1 0x30'
      - series: 'sendonce_consumer_active{job="ledger", instance="closed", messaging_consumer_group_name="ledger"}'
        values: '0x35'
      - series: 'sendonce_consumer_ready{job="ledger", instance="closed", messaging_consumer_group_name="ledger"}'
        values: '0x35'
      - series: 'sendonce_consumer_partitions_lag_unknown{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments"}'
        values: '2 2 0 0 0 1x30'
    alert_rule_test:
      - { alertname: SendonceConsumerBlocked, eval_time: 8m, exp_alerts: [] }
      - alertname: SendonceConsumerBlocked
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments }
            exp_annotations:
              summary: 'ledger: partitions of payments are blocked'
              description: Their messages are not handled. See docs/reference/runbook.md, "Consumer lag".
      - { alertname: SendonceConsumerNotReady, eval_time: 8m, exp_alerts: [] }
      - alertname: SendonceConsumerNotReady
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page, job: ledger, messaging_consumer_group_name: ledger, instance: a }
            exp_annotations:
              summary: 'ledger: a consumer on a cannot handle messages'
              description: Its health gives the reason. See docs/reference/runbook.md, "Consumer lag".
      - { alertname: SendonceConsumerLagUnknown, eval_time: 12m, exp_alerts: [] }
      - alertname: SendonceConsumerLagUnknown
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments }
            exp_annotations:
              summary: 'ledger: the lag of partitions of payments is unknown'
              description: The reported lag leaves them out. See docs/reference/runbook.md, "Consumer lag".

  - name: lag that does not shrink alerts, also beside a member without partitions; a backlog that is worked off does not
    interval: 1m
    input_series:
      - series: 'sendonce_consumer_lag{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments"}'
        values: '2000+100x30'
      - series: 'sendonce_consumer_lag{job="ledger", instance="b", messaging_consumer_group_name="ledger", messaging_destination_name="payments"}'
        values: '-1x30'
      - series: 'sendonce_consumer_lag{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="history"}'
        values: '90000-1000x30'
      - series: 'sendonce_consumer_lag{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="unknown"}'
        values: '-1x30'
    promql_expr_test:
      - expr: sendonce:consumer_lag{messaging_destination_name!="history"}
        eval_time: 10m
        exp_samples:
          - labels: 'sendonce:consumer_lag{job="ledger", messaging_consumer_group_name="ledger", messaging_destination_name="payments"}'
            value: 3000
    alert_rule_test:
      - { alertname: SendonceConsumerLagGrowing, eval_time: 10m, exp_alerts: [] }
      - alertname: SendonceConsumerLagGrowing
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments }
            exp_annotations:
              summary: 'ledger: the lag in payments is high and not shrinking'
              description: Adjust the threshold of 1,000 messages to your traffic. See docs/reference/runbook.md, "Consumer lag".

  - name: the first dead letter, skipped message and lost assignment alert, and the alerts end
    interval: 1m
    input_series:
      - series: 'sendonce_consumer_dead_letters_total{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments", error_type="TypeError"}'
        values: '_x5 1x30'
      - series: 'sendonce_consumer_skipped_total{job="ledger", instance="a", messaging_consumer_group_name="ledger", messaging_destination_name="payments", error_type="TypeError"}'
        values: '_x5 1x30'
      - series: 'sendonce_consumer_rebalances_total{job="ledger", instance="a", messaging_consumer_group_name="ledger", sendonce_assignment_change="lost"}'
        values: '_x5 1x30'
      - series: 'sendonce_consumer_rebalances_total{job="ledger", instance="a", messaging_consumer_group_name="ledger", sendonce_assignment_change="assigned"}'
        values: '0+1x5 5x30'
    alert_rule_test:
      - alertname: SendonceDeadLetters
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments, error_type: TypeError }
            exp_annotations:
              summary: 'ledger: messages of payments were dead-lettered with TypeError'
              description: They are not handled until they are replayed, but their calls stand. See docs/reference/runbook.md, "Dead letters".
      - alertname: SendonceMessagesSkipped
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger, messaging_destination_name: payments, error_type: TypeError }
            exp_annotations:
              summary: 'ledger: messages of payments were skipped with TypeError'
              description: The failure policy dropped them. See docs/reference/runbook.md, "Dead letters".
      - alertname: SendoncePartitionsLost
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger }
            exp_annotations:
              summary: 'ledger: a member lost its partitions'
              description: Its uncommitted messages are redelivered. See docs/reference/runbook.md, "Rebalances".
      - { alertname: SendonceDeadLetters, eval_time: 20m, exp_alerts: [] }
      - { alertname: SendonceMessagesSkipped, eval_time: 20m, exp_alerts: [] }
      - { alertname: SendoncePartitionsLost, eval_time: 20m, exp_alerts: [] }
      - { alertname: SendonceRebalancesFrequent, eval_time: 20m, exp_alerts: [] }

  - name: the first unsettled call alerts
    interval: 1m
    input_series:
      - series: 'sendonce_calls_unsettled_total{job="ledger", instance="a", messaging_consumer_group_name="ledger"}'
        values: '_x5 1x20'
    alert_rule_test:
      - alertname: SendonceCallsUnsettled
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger }
            exp_annotations:
              summary: 'ledger: a handler committed without the result of a call'
              description: The provider may have acted. See docs/reference/runbook.md, "Unsettled calls".
      - { alertname: SendonceCallsUnsettled, eval_time: 20m, exp_alerts: [] }

  - name: rebalances that outlast a deployment alert
    interval: 1m
    input_series:
      - series: 'sendonce_consumer_rebalances_total{job="ledger", instance="a", messaging_consumer_group_name="ledger", sendonce_assignment_change="assigned"}'
        values: '0+1x30'
    alert_rule_test:
      - { alertname: SendonceRebalancesFrequent, eval_time: 10m, exp_alerts: [] }
      - alertname: SendonceRebalancesFrequent
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: warn, job: ledger, messaging_consumer_group_name: ledger }
            exp_annotations:
              summary: 'ledger keeps rebalancing'
              description: This has lasted longer than a deployment. See docs/reference/runbook.md, "Rebalances".

  - name: an outbox is quiet during a takeover, and alerts when it stops, has failed rows or falls behind
    interval: 1m
    input_series:
      - series: 'sendonce_outbox_relays_publishing{job="api", instance="a", sendonce_outbox_table="public.outbox"}'
        values: '1x4 0x15'
      - series: 'sendonce_outbox_relays_publishing{job="api", instance="b", sendonce_outbox_table="public.outbox"}'
        values: '0x5 1x4 0x9'
      - series: 'sendonce_outbox_failed{job="api", instance="a", sendonce_outbox_table="public.outbox"}'
        values: '0x9 2x10'
      - series: 'sendonce_outbox_failed{job="api", instance="b", sendonce_outbox_table="public.outbox"}'
        values: '-1x20'
      - series: 'sendonce_outbox_oldest_age{job="api", instance="a", sendonce_outbox_table="public.outbox"}'
        values: '0x9 60+60x10'
    alert_rule_test:
      - { alertname: SendonceOutboxStopped, eval_time: 5m30s, exp_alerts: [] }
      - alertname: SendonceOutboxStopped
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: page, job: api, sendonce_outbox_table: public.outbox }
            exp_annotations:
              summary: 'public.outbox: no relay is publishing'
              description: Rows accumulate until a relay can use both Postgres and Kafka. See docs/reference/runbook.md, "Outbox".
      - { alertname: SendonceOutboxRowsFailed, eval_time: 5m30s, exp_alerts: [] }
      - alertname: SendonceOutboxRowsFailed
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: page, job: api, sendonce_outbox_table: public.outbox }
            exp_annotations:
              summary: 'public.outbox: Kafka refused rows permanently'
              description: Their keys are held back until they are retried or discarded. See docs/reference/runbook.md, "Outbox".
      - { alertname: SendonceOutboxBehind, eval_time: 5m30s, exp_alerts: [] }
      - alertname: SendonceOutboxBehind
        eval_time: 17m
        exp_alerts:
          - exp_labels: { severity: page, job: api, sendonce_outbox_table: public.outbox }
            exp_annotations:
              summary: 'public.outbox: a row has waited for over five minutes'
              description: Its topic or key is blocked, or the relay cannot keep up. See docs/reference/runbook.md, "Outbox".
