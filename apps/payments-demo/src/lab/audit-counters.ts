import type { MemoryCluster } from '@sendonce/transport-memory';
import type { SystemEventEmitter } from '../system/events.ts';

/** Counts what senders received, what brokers recognised, what the ledger applied, and what the provider did. */
export class AuditCounters {
  #accepted = 0;
  #applied = 0;
  #charged = 0;
  #emailed = 0;
  /** `null` where nobody outside the broker can see it. */
  #recognised: number | null;
  readonly #stop: () => void;

  constructor(events: SystemEventEmitter, cluster: MemoryCluster | null) {
    events.on('payment-accepted', ({ replayed }) => {
      if (!replayed) this.#accepted += 1;
    });
    events.on('payment-applied', () => {
      this.#applied += 1;
    });
    events.on('card-charged', () => {
      this.#charged += 1;
    });
    events.on('email-sent', () => {
      this.#emailed += 1;
    });
    this.#recognised = cluster === null ? null : 0;
    this.#stop =
      cluster?.onEvent((event) => {
        if (event.type === 'batch-recognised') this.#recognised = (this.#recognised ?? 0) + event.recordCount;
      }) ?? (() => {});
  }

  get accepted(): number {
    return this.#accepted;
  }

  get applied(): number {
    return this.#applied;
  }

  get charged(): number {
    return this.#charged;
  }

  get emailed(): number {
    return this.#emailed;
  }

  get caughtByBroker(): number | null {
    return this.#recognised;
  }

  close(): void {
    this.#stop();
  }
}
