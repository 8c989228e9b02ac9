import { protocolErrorName } from '@sendonce/producer-core/transport';
import type { ClusterEvent, MemoryCluster } from '@sendonce/transport-memory';
import { brokerLetter } from '../lab/cluster-observer.ts';
import type { Narration } from '../narration/narration.ts';
import type { Table } from '../narration/script.ts';
import { topic } from './payments.ts';

const range = (first: number, last: number) => (first === last ? `${first}` : `${first}–${last}`);

/** The batch headers of a partition's log. */
export function logTable(cluster: MemoryCluster, partition: number): Table {
  return {
    title: `Log of partition ${partition}: batch headers`,
    columns: ['offsets', 'records', 'producer id', 'epoch', 'sequence'],
    rows: cluster
      .dump(topic, partition)
      .map(({ baseOffset, lastOffset, count, producerId, producerEpoch, baseSequence, lastSequence }) => [
        range(baseOffset, lastOffset),
        count,
        ...(producerId < 0n ? ['none', '–', '–'] : [producerId, producerEpoch, range(baseSequence, lastSequence)]),
      ]),
  };
}

/** What the partition's leader remembers of its producers. */
export function producerStateTable(cluster: MemoryCluster, partition: number): Table {
  const handle = cluster.partition(topic, partition);
  return {
    title: `Producer state of broker ${brokerLetter(handle.leader)}, leader of partition ${partition}`,
    columns: ['producer id', 'epoch', 'last batches: sequence → offsets'],
    rows: handle
      .producerState()
      .map(({ producerId, epoch, batches }) => [
        producerId,
        epoch,
        batches
          .map(
            ({ baseSequence, lastSequence, baseOffset, lastOffset }) =>
              `${range(baseSequence, lastSequence)} → ${range(baseOffset, lastOffset)}`,
          )
          .join(', '),
      ]),
  };
}

/** From now on, shows the reader what happens in the cluster, and in which partition where it has more than one. */
export function narrate(narration: Pick<Narration, 'event'>, cluster: MemoryCluster, partitions = 1): void {
  cluster.onEvent((event) => {
    const sentence = sentenceFor(event);
    const prefix = partitions > 1 && 'partition' in event ? `partition ${event.partition}: ` : '';
    if (sentence !== null) narration.event(prefix + sentence);
  });
}

/** `null`: of no interest to a reader. */
function sentenceFor(event: ClusterEvent): string | null {
  switch (event.type) {
    case 'batch-stored':
      return `broker ${brokerLetter(event.brokerId)} stores ${numbersOf(event)} at offset ${range(event.baseOffset, event.baseOffset + event.recordCount - 1)}`;
    case 'batch-recognised':
      return `broker ${brokerLetter(event.brokerId)} recognises ${numbersOf(event)}: stored already, at offset ${event.baseOffset}`;
    case 'batch-refused':
      return `broker ${brokerLetter(event.brokerId)} refuses ${numbersOf(event)}: ${event.reason}`;
    case 'error-injected':
      return `broker ${brokerLetter(event.brokerId)} responds with ${protocolErrorName(event.errorCode)}`;
    case 'reply-lost':
      return `the response of broker ${brokerLetter(event.brokerId)} is lost`;
    case 'request-lost':
      return `a request to broker ${brokerLetter(event.brokerId)} is lost on its way`;
    case 'request-timed-out':
      return 'no response in time: the connection is dropped';
    case 'broker-killed':
      return `broker ${brokerLetter(event.brokerId)} dies`;
    case 'leader-elected':
      return `broker ${brokerLetter(event.leader)} leads partition ${event.partition} now`;
    case 'producer-forgotten':
      return `broker ${brokerLetter(event.brokerId)} forgets producer ${event.producerId}`;
    default:
      return null;
  }
}

interface BatchNumbers {
  readonly baseSequence: number;
  readonly recordCount: number;
  readonly producerEpoch: number;
}

function numbersOf({ baseSequence, recordCount, producerEpoch }: BatchNumbers): string {
  if (baseSequence < 0) return `${recordCount} records without sequence numbers`;
  const epoch = producerEpoch === 0 ? '' : ` of epoch ${producerEpoch}`;
  return `sequence ${range(baseSequence, baseSequence + recordCount - 1)}${epoch}`;
}
