import { LiveTrace } from '@sendonce/explainer/live';
import type { MemoryCluster } from '@sendonce/transport-memory';
import type { Lab } from '../../src/lab/lab.ts';
import { createLabCluster, type LabTimes, labBrokers, labPartitions } from '../../src/lab/lab-cluster.ts';
import type { Snapshot } from '../../src/lab/snapshot.ts';
import { livePage } from '../../src/page/live-page.ts';
import { memoryPaymentsCluster } from '../../src/system/cluster/memory-payments-cluster.ts';
import { type PaymentSystem, startPaymentSystem } from '../../src/system/payment-system.ts';

/** Short, so that the tests are; long enough that a loaded machine does not look like an outage. */
const testTimes: LabTimes = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 6_000, outageMs: 1_500 };

export interface ShownSystem {
  readonly cluster: MemoryCluster;
  readonly system: PaymentSystem;
  readonly url: string;
  readonly times: LabTimes;
}

/** The payment system with its page, on the memory cluster and a free port. */
export async function showSystem(times: LabTimes = testTimes): Promise<ShownSystem> {
  const cluster = createLabCluster(times);
  const { requestTimeoutMs, deliveryTimeoutMs } = times;
  const live = new LiveTrace({ cluster, brokers: labBrokers, requestTimeoutMs });
  const system = await startPaymentSystem({
    cluster: memoryPaymentsCluster(cluster, { requestTimeoutMs, connectTimeoutMs: requestTimeoutMs }),
    database: 'pglite',
    notifications: 'memory',
    port: 0,
    logger: false,
    partitions: labPartitions,
    hooks: live.hooks,
    times: { requestTimeoutMs, deliveryTimeoutMs, lingerMs: 0 },
    instruments: [(running) => livePage(running, live, { cluster, times })],
  });
  return { cluster, system, url: system.url, times };
}

/** A lab that is pressed without a page. */
export class LabDriver {
  readonly lab: Lab;

  constructor(lab: Lab) {
    this.lab = lab;
  }

  /** The first state that is as wanted. */
  until(isWanted: (snapshot: Snapshot) => boolean): Promise<Snapshot> {
    return new Promise((resolve) => {
      const look = (): void => {
        const snapshot = this.lab.snapshot();
        if (!isWanted(snapshot)) return;
        stop();
        resolve(snapshot);
      };
      const stop = this.lab.onChange(look);
      look();
    });
  }

  settled(): Promise<Snapshot> {
    return this.until(({ audit }) => audit.status === 'balanced');
  }

  /** When so many payments are accepted, and everything has come to rest. */
  settledAt(accepted: number): Promise<Snapshot> {
    return this.until(({ audit }) => audit.accepted === accepted && audit.status === 'balanced');
  }

  /** Waits for a timeline entry that has all of these parts, in this order. */
  async entry(...parts: readonly RegExp[]): Promise<void> {
    const pattern = new RegExp(parts.map(({ source }) => source).join('[^]*'));
    await this.until(({ entries }) => entries.some((parts) => pattern.test(parts.join(' → '))));
  }
}
