/** What runs differently under `sendonce dev`, where each save kills the process, often during a handler, and a debugger pauses it. */
import type { DevServers } from './dev-servers.ts';

export interface Tuning {
  /** The longest lease of a relay or a lease store. */
  readonly maxLeaseMs: number;
  /** Whether a lease counts as held until its store says otherwise, however long ago it was renewed. */
  readonly leasesOutlastPauses: boolean;
  /** The shortest `leaseMs` of a database transaction. */
  readonly minTransactionLeaseMs: number;
  /** Whether a process that ends during a handler counts against that handler's event. */
  readonly countsCrashes: boolean;
  /** Follows the application's own prefix of keys in Redis. */
  readonly keyPrefix: string;
  /** The ID of the only cluster that may get the text of handlers' errors. */
  readonly errorsClusterId: string | null;
  /** Whether a client warns of the mistakes for which a test bed fails a test. */
  readonly warnsOfMistakes: boolean;
}

export const productionTuning: Tuning = {
  maxLeaseMs: Number.POSITIVE_INFINITY,
  leasesOutlastPauses: false,
  minTransactionLeaseMs: 0,
  countsCrashes: true,
  keyPrefix: '',
  errorsClusterId: null,
  warnsOfMistakes: false,
};

export function devTuning({ clusterId }: Pick<DevServers, 'clusterId'>): Tuning {
  return {
    // The next process waits for a killed one's leases.
    maxLeaseMs: 1_500,
    // A paused process still has its partitions, so nobody takes an expired lease from it, and it can renew that.
    leasesOutlastPauses: true,
    // A killed process's transaction ends with its connection, and one at a breakpoint must go on.
    minTransactionLeaseMs: 3_600_000,
    countsCrashes: false,
    // `dev` provides no Redis, so a real consumer may share the service's, and would skip its own event with a key that was made up here.
    keyPrefix: `${clusterId}:`,
    errorsClusterId: clusterId,
    warnsOfMistakes: true,
  };
}
