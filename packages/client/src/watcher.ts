import type { FindingListener } from './database/findings.ts';

/** Learns of a client's mistakes. In production, a client has no watcher. */
export interface Watcher {
  readonly onFinding: FindingListener;
  /** Whether the client runs in a test bed, and so makes the checks that would cost production too much. */
  readonly isTest?: true;
  /** Whether a hot reload may create the client again. Its consumers are then compared with those of the whole process. */
  readonly mayBeReloaded?: true;
}
