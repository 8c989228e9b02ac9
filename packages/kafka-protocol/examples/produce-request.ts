import { fetch, produce } from '@sendonce/kafka-protocol';

const batch = new Uint8Array(100); // Record batches are passed through without copying or concatenation.
const pieces = produce.encodeRequest(
  9,
  { correlationId: 1, clientId: 'billing' },
  { acks: -1, timeoutMs: 30_000, topicData: [{ name: 'payments', partitionData: [{ index: 0, records: [batch] }] }] },
);
console.log(pieces.includes(batch), fetch.versions); // true { min: 4, max: 18 }
