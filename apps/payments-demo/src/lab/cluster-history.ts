import type { ClusterEvent, MemoryCluster } from '@sendonce/transport-memory';
import type { BatchAttempt, SystemEventEmitter } from '../system/events.ts';
import type { BatchHistory, NamedBatch } from './batch-history.ts';
import { brokerLetter } from './cluster-observer.ts';
import type { Timeline, TimelineEntry } from './timeline.ts';
import { count, offsetsText } from './words.ts';

type EventOf<T extends ClusterEvent['type']> = Extract<ClusterEvent, { type: T }>;
type BatchEvent = EventOf<'batch-stored' | 'batch-recognised' | 'batch-refused'>;

interface HandledBatch {
  readonly batch: NamedBatch;
  /** What the broker did with it. */
  readonly part: string;
}

interface History {
  readonly timeline: Timeline;
  readonly batches: BatchHistory;
}

/** Records what happens on the way to the brokers, and inside them. Returns how to stop. */
export function recordClusterHistory(cluster: MemoryCluster, events: SystemEventEmitter, history: History): () => void {
  const clusterHistory = new ClusterHistory(history);
  const note = (attempt: BatchAttempt): void => clusterHistory.attemptStarted(attempt);
  events.on('attempt-started', note);
  const stop = cluster.onEvent((event) => clusterHistory.record(event));
  return () => {
    events.off('attempt-started', note);
    stop();
  };
}

const letter = brokerLetter;

class ClusterHistory {
  readonly #timeline: Timeline;
  readonly #batches: BatchHistory;
  /** The batch that left last for a partition, and the one that a broker dealt with last. Bounded by the partitions. */
  readonly #sent = new Map<string, NamedBatch>();
  readonly #lastHandled = new Map<string, HandledBatch>();
  /** Outages that are not over. Bounded by the brokers. */
  readonly #outages = new Map<number, TimelineEntry>();
  /** Late replies, and when the last of them was held up: those that follow closely share an entry. */
  #late: { readonly entry: TimelineEntry; replies: number; atMs: number } | null = null;

  constructor({ timeline, batches }: History) {
    this.#timeline = timeline;
    this.#batches = batches;
  }

  attemptStarted(attempt: BatchAttempt): void {
    this.#sent.set(keyOf(attempt.brokerId, attempt.partition), attempt);
  }

  record(event: ClusterEvent): void {
    switch (event.type) {
      case 'batch-stored':
      case 'batch-recognised':
      case 'batch-refused':
        this.#batch(event);
        break;
      case 'reply-lost':
        this.#replyLost(event);
        break;
      case 'request-lost':
        this.#requestLost(event);
        break;
      case 'reply-delayed':
        this.#replyDelayed(event);
        break;
      case 'leader-elected':
        this.#leaderElected(event);
        break;
      case 'partition-offline':
        this.#outages.values().next().value?.add(`nobody leads partition ${event.partition}`);
        break;
      default:
        this.#brokerEvent(event);
    }
  }

  #batch(event: BatchEvent): void {
    const batch = namedBatch(event);
    const part = partOf(event);
    this.#lastHandled.set(keyOf(event.brokerId, event.partition), { batch, part });
    if (event.type === 'batch-stored') this.#batches.extend(batch, part);
    else this.#batches.record(batch, part);
  }

  #replyLost({ api, brokerId, partitions }: EventOf<'reply-lost'>): void {
    if (api !== 'produce') return;
    for (const { partition } of partitions) {
      const done = this.#lastHandled.get(keyOf(brokerId, partition));
      if (done === undefined) continue;
      this.#batches.record(done.batch, done.part);
      this.#batches.record(done.batch, 'the acknowledgement is lost');
    }
  }

  #replyDelayed({ api, brokerId, delayMs, atMs }: EventOf<'reply-delayed'>): void {
    if (api !== 'produce') return;
    if (this.#late === null || atMs - this.#late.atMs > delayMs)
      this.#late = { entry: this.#timeline.record(''), replies: 0, atMs };
    const late = this.#late;
    late.replies += 1;
    late.atMs = atMs;
    const replies = count(late.replies, 'response', 'responses');
    late.entry.replaceLast(`broker ${letter(brokerId)}: ${replies} on the way, ${delayMs} ms late`);
  }

  #requestLost({ api, brokerId, partitions }: EventOf<'request-lost'>): void {
    if (api !== 'produce') return;
    for (const { partition } of partitions) {
      const batch = this.#sent.get(keyOf(brokerId, partition));
      if (batch !== undefined) this.#batches.record(batch, `lost on the way to broker ${letter(brokerId)}`);
    }
  }

  #leaderElected({ leader, partition }: EventOf<'leader-elected'>): void {
    const part = `broker ${letter(leader)} leads partition ${partition}`;
    const [outage] = [...this.#outages.values()].slice(-1);
    if (outage === undefined) this.#timeline.record(part);
    else outage.add(part);
  }

  #brokerEvent(event: ClusterEvent): void {
    if (event.type === 'broker-killed') this.#outage(event.brokerId, 'dies');
    else if (event.type === 'broker-paused')
      this.#outage(event.brokerId, 'freezes: nothing breaks, nothing gets a response');
    else if (event.type === 'broker-fenced') this.#outages.get(event.brokerId)?.add('the others stop waiting for it');
    else if (event.type === 'broker-started')
      this.#backAgain(event.brokerId, 'starts again, and copies what it missed');
    else if (event.type === 'broker-resumed')
      this.#backAgain(event.brokerId, 'wakes up, and works through what waited');
    else if (event.type === 'producer-forgotten')
      this.#timeline.record(`broker ${letter(event.brokerId)} forgets producer ${event.producerId}`);
    else if (event.type === 'log-truncated')
      this.#timeline.record(
        `broker ${letter(event.brokerId)} drops ${count(event.recordsRemoved, 'record')} that it stored when it no longer led`,
      );
    else if (event.type === 'unclean-election')
      this.#timeline.record(`unclean election: ${event.recordsLost} acknowledged records are lost`);
  }

  #outage(brokerId: number, part: string): void {
    this.#outages.set(brokerId, this.#timeline.record(`broker ${letter(brokerId)} ${part}`));
  }

  #backAgain(brokerId: number, part: string): void {
    this.#outages.get(brokerId)?.add(`${letter(brokerId)} ${part}`);
    this.#outages.delete(brokerId);
  }
}

function keyOf(brokerId: number, partition: number): string {
  return `${brokerId}/${partition}`;
}

function partOf(event: BatchEvent): string {
  const broker = `broker ${letter(event.brokerId)}`;
  if (event.type === 'batch-refused')
    return `${broker} refuses it: ${event.expectedSequence === null ? event.reason : `it expects ${event.expectedSequence}`}`;
  const offsets = offsetsText(event.baseOffset, event.recordCount);
  if (event.type === 'batch-stored') return `${broker} stores it at ${offsets}`;
  const sequence = offsetsText(event.baseSequence, event.recordCount);
  return `${broker} recognises ${sequence}, stores nothing, and responds with ${offsets}`;
}

function namedBatch({ partition, producerId, producerEpoch, baseSequence, recordCount }: BatchEvent): NamedBatch {
  return { partition, producerId, epoch: producerEpoch, baseSequence, recordCount };
}
