import type { MemoryCluster } from '@sendonce/transport-memory';
import type { SystemEventEmitter } from '../system/events.ts';
import type { PaymentSystem } from '../system/payment-system.ts';
import { AuditCounters } from './audit-counters.ts';
import { BatchHistory } from './batch-history.ts';
import { recordClusterHistory } from './cluster-history.ts';
import { ConsumerTracker } from './consumer-tracker.ts';
import { SystemHistory } from './system-history.ts';
import { Timeline } from './timeline.ts';

/** Everything that is noted while a system runs, from its events alone. */
export class LabRecorder {
  readonly consumers: ConsumerTracker;
  readonly audit: AuditCounters;
  readonly timeline = new Timeline();
  readonly #stop: () => void;

  /** @param cluster The memory cluster, where there is one to look into. */
  constructor(events: SystemEventEmitter, cluster: MemoryCluster | null) {
    this.consumers = new ConsumerTracker(events);
    this.audit = new AuditCounters(events, cluster);
    const batches = new BatchHistory(this.timeline);
    const history = { timeline: this.timeline, batches, consumers: this.consumers };
    this.#stop = cluster === null ? () => {} : recordClusterHistory(cluster, events, history);
    new SystemHistory(events, history);
  }

  /** What was there before anybody listened. */
  begin(producerId: bigint | null, consumers: ReturnType<PaymentSystem['consumerStates']>): void {
    if (producerId !== null) this.timeline.record(`a producer starts: id ${producerId}, epoch 0`);
    for (const name of ['ledger', 'notifications'] as const)
      if (consumers[name] === 'running') this.consumers.begin(name);
  }

  close(): void {
    this.#stop();
    this.audit.close();
  }
}
