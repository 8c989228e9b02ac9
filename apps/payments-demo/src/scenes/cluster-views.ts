import { protocolErrorName } from '@sendonce/producer-core/transport';
import type { ClusterEvent, MemoryCluster } from '@sendonce/transport-memory';
import type { Narration } from '../narration/narration.ts';
import type { Table } from '../narration/script.ts';
import { topic } from './payments.ts';

const range = (first: number, last: number) => (first === last ? `${first}` : `${first}–${last}`);

/** The batch headers of a partition's log. */
export function logTable(cluster: MemoryCluster, partition: number): Table {
  return {
    title: `Log of partition ${partition}: batch headers`,
    columns: ['offsets', 'records', 'producer ID', 'epoch', 'sequence'],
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
  return {
    title: `The broker’s producer state for partition ${partition}`,
    columns: ['producer ID', 'epoch', 'last batches: sequence → offsets'],
    rows: cluster
      .partition(topic, partition)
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

/** Shows the reader what the broker remembers of its producers. */
export function narrateProducerState(narration: Narration, cluster: MemoryCluster): void {
  for (const { producerId, batches } of cluster.partition(topic, 0).producerState())
    narration.event(
      `the broker’s producer state has producer ID ${producerId}, up to sequence ${batches.at(-1)!.lastSequence}`,
    );
}

/** From now on, shows the reader what happens at a cluster's only broker, and in which partition where it has more than one. */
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
      return `the broker stores ${numbersOf(event)} at ${event.recordCount === 1 ? 'offset' : 'offsets'} ${range(event.baseOffset, event.baseOffset + event.recordCount - 1)}`;
    case 'batch-recognised':
      return `the broker recognises ${numbersOf(event)}, and does not store it again`;
    case 'batch-refused':
      return `the broker rejects ${numbersOf(event)}: ${event.expectedSequence === null ? event.reason : `it expects sequence ${event.expectedSequence}`}`;
    case 'error-injected':
      return `the broker responds with the error ${protocolErrorName(event.errorCode)}`;
    case 'reply-lost':
      return 'the response is lost';
    case 'request-timed-out':
      return 'the request times out';
    case 'broker-killed':
      return 'the broker dies';
    case 'broker-started':
      return 'the broker restarts';
    case 'producer-forgotten':
      return `the broker forgets producer ID ${event.producerId}`;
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
  if (baseSequence < 0) return `${recordCount} payments`;
  const epoch = producerEpoch === 0 ? '' : ` of epoch ${producerEpoch}`;
  return `sequence ${range(baseSequence, baseSequence + recordCount - 1)}${epoch}`;
}
