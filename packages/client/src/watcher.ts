import type { FindingListener } from './database/findings.ts';

/** Learns of a client's mistakes. In production, a client has no watcher. */
export interface Watcher {
  readonly onFinding: FindingListener;
  /** Whether a hot reload may create the client again. Its consumers are then compared with those of the whole process. */
  readonly mayBeReloaded?: true;
}
