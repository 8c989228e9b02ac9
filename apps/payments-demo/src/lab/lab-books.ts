import type { MemoryCluster } from '@sendonce/transport-memory';
import type { SystemEventEmitter } from '../system/events.ts';
import type { PaymentSystem } from '../system/payment-system.ts';
import { AuditBook } from './audit-book.ts';
import { BatchStories } from './batch-stories.ts';
import { reportClusterStories } from './cluster-stories.ts';
import { ConsumerBook } from './consumer-book.ts';
import { SystemStories } from './system-stories.ts';
import { Timeline } from './timeline.ts';

/** Everything that is noted while a system runs, from its events alone. */
export class LabBooks {
  readonly consumers: ConsumerBook;
  readonly audit: AuditBook;
  readonly timeline = new Timeline();
  readonly #stop: () => void;

  /** @param cluster The memory cluster, where there is one to look into. */
  constructor(events: SystemEventEmitter, cluster: MemoryCluster | null) {
    this.consumers = new ConsumerBook(events);
    this.audit = new AuditBook(events, cluster);
    const batches = new BatchStories(this.timeline);
    const told = { timeline: this.timeline, batches, consumers: this.consumers };
    this.#stop = cluster === null ? () => {} : reportClusterStories(cluster, events, told);
    new SystemStories(events, told);
  }

  /** What was there before anybody listened. */
  begin(producerId: bigint | null, consumers: ReturnType<PaymentSystem['consumerStates']>): void {
    if (producerId !== null) this.timeline.tell(`a producer starts: id ${producerId}, epoch 0`);
    for (const name of ['ledger', 'notifications'] as const)
      if (consumers[name] === 'running') this.consumers.begin(name);
  }

  close(): void {
    this.#stop();
    this.audit.close();
  }
}
