import type { Consumer } from '@sendonce/consumer';
import type { ConsumeOptions } from './consuming/options.ts';
import type { FindingListener } from './database/findings.ts';

/** Learns of a client's mistakes. In production, a client has no watcher. */
export interface Watcher {
  readonly onFinding: FindingListener;
  /** Captures the place of the `consume` call that is beginning, if the stack does not show it. */
  consumeSite?(): () => string | null;
  /** Gets each consumer that has started, with a function that returns the place of its `consume` call. */
  onConsumer(consumer: Consumer, options: ConsumeOptions, site: () => string | null): void;
}
