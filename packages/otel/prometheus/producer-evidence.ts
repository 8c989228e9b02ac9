/**
 * How the metrics tell the causes of a producer's trouble apart. `npm run reference -w scripts` prints these tables in
 * docs/reference/protocol.md. For each row of that page, `src/runbook.test.ts` injects the fault and checks the evidence.
 */

export interface Diagnosis {
  /** The name of the fault in `src/testkit`. */
  readonly cause: string;
  /** Prometheus selectors whose value rises. */
  readonly rises: readonly string[];
  /** Prometheus selectors whose value stays 0. */
  readonly stays0?: readonly string[];
  /** What an operator should do, in Markdown. */
  readonly action: string;
}

/** The diagnoses of each symptom, by its heading in the producer's runbook. */
export const producerEvidence: Readonly<Record<string, readonly Diagnosis[]>> = {
  Retries: [
    {
      cause: 'Leader change',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="leadership"}',
        'sendonce_producer_leader_changes_total',
      ],
      action: 'None if it ends within a minute; otherwise look for brokers in a restart loop',
    },
    {
      cause: 'Broker crash',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="ambiguous", error_type="CONNECTION_LOST"}',
        'sendonce_producer_leader_changes_total',
      ],
      action: 'Check the broker; sends wait for the election',
    },
    {
      cause: 'Brokers unreachable',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="unreachable"}',
        'sendonce_producer_metadata_failures_total',
      ],
      action: 'Check network, DNS and the cluster',
    },
    {
      cause: 'Lost responses',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="ambiguous", error_type="REQUEST_TIMEOUT"}',
        'sendonce_producer_duplicates_total{sendonce_duplicate="possible"}',
      ],
      stays0: ['sendonce_producer_leader_changes_total'],
      action:
        'Look for a slow broker or replicas, or a short `requestTimeoutMs`. An acknowledgement that suddenly takes over 3 s costs one such retry',
    },
    {
      cause: 'Too few in-sync replicas',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="availability", error_type="NOT_ENOUGH_REPLICAS"}',
      ],
      action: 'Restore the replicas; do not lower `min.insync.replicas`',
    },
    {
      cause: 'Replicas lag after the append',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="after-append"}',
        'sendonce_producer_duplicates_total{sendonce_duplicate="confirmed", sendonce_duplicate_evidence="after-append"}',
      ],
      action: 'Restore the replicas. The broker has discarded the duplicate',
    },
    {
      cause: 'Retry of an earlier batch',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="cascade"}',
        'sendonce_producer_sequence_errors_total{sendonce_cascade="true"}',
      ],
      stays0: ['sendonce_producer_sequence_errors_total{sendonce_cascade="false"}'],
      action: 'Find out why the earlier batch was retried',
    },
    {
      cause: 'Oversized batches',
      rises: [
        'sendonce_producer_record_retries_total{sendonce_retry_class="size"}',
        'sendonce_producer_batch_splits_total',
      ],
      action: "Lower `batchSize` to the topic's `max.message.bytes`",
    },
  ],
  'Records failed': [
    {
      cause: 'Delivery timeout',
      rises: ['sendonce_producer_record_errors_total{error_type="DELIVERY_TIMEOUT", sendonce_fate="unknown"}'],
      action:
        'Find the cause under [Retries](#retries), and [check the timeout](producer-runbook.md#choosing-a-delivery-timeout)',
    },
    {
      cause: 'Brokers unreachable',
      rises: ['sendonce_producer_record_errors_total{error_type="DELIVERY_TIMEOUT", sendonce_fate="not-stored"}'],
      action: 'Resend direct sends after the outage',
    },
    {
      cause: 'In flight behind a failed batch',
      rises: ['sendonce_producer_record_errors_total{error_type="UNCERTAIN", sendonce_fate="unknown"}'],
      action: 'Find out why the earlier batch failed',
    },
    {
      cause: 'Overtaken by a later batch',
      rises: ['sendonce_producer_record_errors_total{error_type="OVERTAKEN", sendonce_fate="not-stored"}'],
      action: 'Look for an unclean election; a resend is out of order',
    },
    {
      cause: 'Metadata unavailable',
      rises: [
        'sendonce_producer_record_errors_total{error_type="METADATA_TIMEOUT"}',
        'sendonce_producer_metadata_failures_total',
      ],
      action: 'Check bootstrap addresses, network and credentials',
    },
    {
      cause: 'Pool without a producer',
      rises: ['sendonce_producer_record_errors_total{error_type="NO_PRODUCER"}'],
      action: 'Read the reason in `health()`. Only a [pool with `hooks`](producing.md#the-producer-pool) counts these',
    },
    {
      cause: 'Missing topic',
      rises: ['sendonce_producer_record_errors_total{error_type="UNKNOWN_TOPIC"}'],
      action: 'Create it or correct the name',
    },
    {
      cause: 'Missing topic ACL',
      rises: ['sendonce_producer_record_errors_total{error_type="TOPIC_AUTHORIZATION_FAILED"}'],
      action: 'Grant WRITE',
    },
    {
      cause: 'Invalid record',
      rises: ['sendonce_producer_record_errors_total{error_type="INVALID_RECORD"}'],
      action: 'Check topic rules: a record key for compaction, timestamp bounds',
    },
    {
      cause: 'Oversized record',
      rises: ['sendonce_producer_record_errors_total{error_type="RECORD_TOO_LARGE"}'],
      action: 'Raise `maxRequestSize` and `max.message.bytes`',
    },
    {
      cause: 'Buffer exhausted',
      rises: [
        'sendonce_producer_record_errors_total{error_type="BUFFER_FULL"}',
        'sendonce_producer_buffer_rejected_total',
      ],
      action: 'See [Buffer full](#buffer-full)',
    },
    {
      cause: 'Closed with pending records',
      rises: ['sendonce_producer_record_errors_total{error_type="PRODUCER_CLOSED"}'],
      action: 'Give `close()` more time',
    },
    {
      cause: 'Producer fenced',
      rises: ['sendonce_producer_record_errors_total{error_type="PRODUCER_FENCED"}'],
      action: 'See [Fenced](#fenced)',
    },
    {
      cause: 'Transaction aborted',
      rises: ['sendonce_producer_record_errors_total{error_type="TRANSACTION_ABORTED", sendonce_fate="not-stored"}'],
      action: 'See [Transactions](#transactions)',
    },
    {
      cause: 'Unhandled failures',
      rises: ['sendonce_producer_record_unheard_total'],
      action: 'Pass a callback to `enqueue`',
    },
  ],
  Transactions: [
    {
      cause: 'Callback threw',
      rises: ['sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="TypeError"}'],
      action: "`error_type` is your error's code or class",
    },
    {
      cause: 'Failed send',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="DELIVERY_TIMEOUT"}',
        'sendonce_producer_record_errors_total{error_type="DELIVERY_TIMEOUT"}',
      ],
      action: 'See [Records failed](#records-failed)',
    },
    {
      cause: 'Transaction timeout',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="TRANSACTION_TIMEOUT"}',
      ],
      action:
        'Do less per transaction or raise `transactionTimeoutMs`; check the group coordinator. On Kafka 3, [use a pool of one](transactions.md#long-outages)',
    },
    {
      cause: 'No commit response',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="unknown", error_type="COMMIT_UNKNOWN"}',
      ],
      action: 'Check whether the records were committed before you repeat the transaction',
    },
    {
      cause: 'Shared transactional ID',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="PRODUCER_FENCED"}',
        'sendonce_producer_fatal_total{error_type="PRODUCER_FENCED"}',
      ],
      action: 'Normal during a restart; otherwise give each process its own ID',
    },
    {
      cause: 'Rebalance',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="ILLEGAL_GENERATION"}',
      ],
      action: 'If this keeps happening, shorten the work to fit the rebalance timeout',
    },
    {
      cause: 'Missing group ACL',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="GROUP_AUTHORIZATION_FAILED"}',
      ],
      action: 'Grant READ on the group',
    },
    {
      cause: 'Leader lost a batch',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="BATCH_MISSING"}',
      ],
      action: 'Look for an unclean election',
    },
    {
      cause: 'Broker requires an abort',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="TRANSACTION_ABORTABLE"}',
      ],
      action: 'Repeat the transaction',
    },
    {
      cause: 'Transactional ID expired',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="REFUSED"}',
        'sendonce_producer_record_errors_total{error_type="INVALID_PRODUCER_ID_MAPPING"}',
      ],
      action: 'Repeat it; keep `transactional.id.expiration.ms` above one hour',
    },
    {
      cause: 'Closed mid-transaction',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="PRODUCER_CLOSED"}',
      ],
      action: 'Await the work before `close()`',
    },
    {
      cause: 'Never committed',
      rises: [
        'sendonce_producer_transactions_total{sendonce_transaction_outcome="aborted", error_type="TRANSACTION_ABORTED"}',
      ],
      action: '`abort()` was called, or an `await using` block ended first',
    },
    {
      cause: 'Missing transactional ID ACL',
      rises: ['sendonce_producer_id_failures_total{error_type="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"}'],
      action: 'Grant WRITE and DESCRIBE',
    },
  ],
  'Out of order': [
    {
      cause: 'Unclean election',
      rises: [
        'sendonce_producer_data_loss_suspected_total{sendonce_reason="out-of-order"}',
        'sendonce_producer_sequence_errors_total{error_type="OUT_OF_ORDER_SEQUENCE_NUMBER", sendonce_cascade="false"}',
        'sendonce_producer_epoch_bumps_total{sendonce_reason="out-of-order"}',
      ],
      action:
        'Acknowledged records are lost: resend them with their original idempotency keys. Disable unclean elections',
    },
    {
      cause: 'Log truncated without an error',
      rises: ['sendonce_producer_data_loss_suspected_total{sendonce_reason="offset-went-back"}'],
      stays0: ['sendonce_producer_sequence_errors_total'],
      action: 'Treat it as an unclean election',
    },
    {
      cause: 'Topic recreated',
      rises: ['sendonce_producer_data_loss_suspected_total{sendonce_reason="topic-recreated"}'],
      action: 'Earlier records are gone; find out who deleted it',
    },
    {
      cause: 'Sequence gap after a timeout',
      rises: [
        'sendonce_producer_resolutions_total{sendonce_reason="delivery-timeout"}',
        'sendonce_producer_epoch_bumps_total{sendonce_reason="delivery-timeout"}',
      ],
      stays0: ['sendonce_producer_data_loss_suspected_total'],
      action: 'Nothing acknowledged is lost; find out why sends are slow',
    },
    {
      cause: 'Retry of an earlier batch',
      rises: ['sendonce_producer_sequence_errors_total{sendonce_cascade="true"}'],
      stays0: ['sendonce_producer_epoch_bumps_total'],
      action: 'None',
    },
  ],
  'Unknown producer': [
    {
      cause: 'Producer state expired',
      rises: ['sendonce_producer_epoch_bumps_total{sendonce_reason="unknown-producer"}'],
      stays0: ['sendonce_producer_data_loss_suspected_total'],
      action: 'None, or raise `producer.id.expiration.ms`',
    },
    {
      cause: 'Retention removed its records',
      rises: ['sendonce_producer_epoch_bumps_total{sendonce_reason="unknown-producer"}'],
      stays0: ['sendonce_producer_data_loss_suspected_total'],
      action: 'None',
    },
    {
      cause: 'Producer state lost',
      rises: ['sendonce_producer_data_loss_suspected_total{sendonce_reason="unknown-producer"}'],
      action: 'Treat as an unclean election',
    },
  ],
  'Epoch bumps': [
    {
      cause: 'Delivery timeout',
      rises: ['sendonce_producer_epoch_bumps_total{sendonce_reason="delivery-timeout"}'],
      action: 'See [Records failed](#records-failed)',
    },
    {
      cause: 'Invalid record',
      rises: ['sendonce_producer_epoch_bumps_total{sendonce_reason="refused"}'],
      action: 'See [Records failed](#records-failed)',
    },
    {
      cause: 'Unclean election',
      rises: ['sendonce_producer_epoch_bumps_total{sendonce_reason="out-of-order"}'],
      action: 'See [Out of order](#out-of-order)',
    },
    {
      cause: 'Producer state lost',
      rises: ['sendonce_producer_epoch_bumps_total{sendonce_reason="unknown-producer"}'],
      action: 'See [Unknown producer](#unknown-producer)',
    },
  ],
  Fenced: [
    {
      cause: 'Producer fenced',
      rises: [
        'sendonce_producer_fatal_total',
        'sendonce_producer_sequence_errors_total{error_type="INVALID_PRODUCER_EPOCH"}',
      ],
      action:
        "Another producer has taken this one's identity. Look for a shared transactional ID or a cloned VM, and then create a new producer. If `error_type` is `TRANSACTION_TIMEOUT`, Kafka 3 has fenced it after an outage: restart, and [use a pool of one](transactions.md#long-outages), which recovers by itself",
    },
  ],
  'Buffer full': [
    {
      cause: 'Buffer exhausted',
      rises: ['sendonce_producer_buffer_rejected_total'],
      action: 'Check retries first; then await `ready()`, spread the record keys or raise `bufferMemory`',
    },
  ],
  'Old timestamps': [
    {
      cause: 'Old timestamps',
      rises: ['sendonce_producer_retries_unprotected_total'],
      action:
        'Brokers may store a retry of such records twice. Put the original date in a header, or deduplicate by idempotency key',
    },
  ],
  'Producer churn': [
    {
      cause: 'One producer per request',
      rises: ['sendonce_producer_created_total > 10'],
      action: '[Share one producer](producing.md#the-producer-pool)',
    },
    {
      cause: 'Producer ID unavailable',
      rises: ['sendonce_producer_id_failures_total'],
      action: 'Check the controller and ACLs',
    },
  ],
  'Produce quotas': [
    {
      cause: 'Produce quota',
      rises: ['sendonce_producer_throttles_total'],
      action: 'Raise `producer_byte_rate` or `request_percentage` for the user or client ID',
    },
  ],
};
