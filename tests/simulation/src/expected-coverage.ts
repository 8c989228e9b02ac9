import { protocolErrorCodes, protocolErrorName } from '@sendonce/producer-core/transport';
import { faultKinds, happensIn, type RunMode } from './plan.ts';
import { slowKinds } from './slow/slow-plan.ts';
import { transactionFaults } from './transactions/transaction-plan.ts';

const ofTransactions = [
  ...transactionFaults.map((fault) => `fault: ${fault}`),
  ...['aborted', 'committed', 'unknown'].map((outcome) => `outcome: ${outcome}`),
  ...['COMMIT_UNKNOWN', 'PRODUCER_FENCED', 'TRANSACTION_ABORTED', 'TRANSACTION_TIMEOUT', 'of the work'].map(
    (failure) => `failure: ${failure}`,
  ),
  ...['crash', 'freeze', 'leave'].map((end) => `process: ${end}`),
  ...['out', '__transaction_state', '__consumer_offsets'].map((topic) => `moved: ${topic}`),
  'position: held by a transaction',
  'group: a member has to join again',
];

/** Time limits are the transport's there. */
const wireCoverage = ['wire: a path stood still', 'wire: bytes arrived cut', 'wire: connection refused'];

/** What a long run has to reach: every fault, every response that rule C11 has a row for, every state and every outcome. */
export function expectedCoverage(mode: RunMode): string[] {
  if (mode === 'slow') return [...slowKinds.map((kind) => `slow: ${kind}`), 'slow: a false alarm', 'event: throttled'];
  if (mode === 'transactions') return ofTransactions;
  return [
    ...faultKinds.filter((kind) => happensIn(kind, mode)).map((kind) => `fault: ${kind}`),
    ...[...Object.values<number>(protocolErrorCodes), 9999]
      // Only brokers of the profile `tutorial` say so, and by name nothing is sent to those.
      .filter((errorCode) => mode !== 'by-name' || errorCode !== protocolErrorCodes.UNKNOWN_PRODUCER_ID)
      // On the wire topics have ids, and an unknown one has another error.
      .filter((errorCode) => mode !== 'wire' || errorCode !== protocolErrorCodes.UNKNOWN_TOPIC_OR_PARTITION)
      .map((errorCode) => `response: ${protocolErrorName(errorCode)}`),
    'response: none, sent maybe',
    'response: none, sent no',
    'event: resolving (delivery-timeout)',
    'event: resolving (refused)',
    'event: resolving (out-of-order)',
    ...(mode === 'by-name' ? [] : ['event: resolving (unknown-producer)', 'event: epoch-bumped (unknown-producer)']),
    'event: epoch-bumped (delivery-timeout)',
    'event: epoch-bumped (refused)',
    'event: leader-changed',
    ...(mode === 'unclean' ? [] : ['event: topic-recreated']),
    'event: batch-split',
    'event: metadata-failed',
    'event: fatal',
    ...(mode === 'unclean' ? ['event: data-loss-suspected (out-of-order)'] : []),
    'state: a new producer id after the last epoch',
    'state: closed',
    'workload: abort',
    'workload: close',
    'workload: crash',
    'workload: enqueue had no room',
    'workload: flush',
    'workload: freeze',
    'workload: idle',
    'outcome: acknowledged',
    'outcome: acknowledged, offset unknown',
    'outcome: not-stored (AuthorizationError AUTHORIZATION)',
    'outcome: not-stored (BufferFullError BUFFER_FULL)',
    'outcome: not-stored (DeliveryError PRODUCER_CLOSED)',
    'outcome: not-stored (DeliveryError REFUSED)',
    ...(mode === 'unclean'
      ? []
      : ['outcome: not-stored (DeliveryError UNKNOWN_TOPIC)', 'outcome: unknown (DeliveryError UNKNOWN_TOPIC)']),
    'outcome: not-stored (DeliveryTimeoutError DELIVERY_TIMEOUT)',
    'outcome: not-stored (RecordTooLargeError RECORD_TOO_LARGE)',
    'outcome: unknown (DeliveryError PRODUCER_CLOSED)',
    'outcome: unknown (DeliveryError REFUSED)',
    'outcome: unknown (DeliveryTimeoutError DELIVERY_TIMEOUT)',
    'cluster: batch-recognised',
    'cluster: broker-fenced',
    'cluster: log-truncated',
    'cluster: partitions-added',
    'cluster: producer-forgotten',
    'cluster: records-deleted',
    ...(mode === 'wire' ? wireCoverage : ['cluster: request-timed-out']),
    'cluster: snapshot-refused',
    ...(mode === 'unclean' ? [] : ['cluster: topic-created', 'cluster: topic-deleted']),
    ...(mode === 'unclean' ? ['cluster: unclean-election'] : []),
  ];
}
