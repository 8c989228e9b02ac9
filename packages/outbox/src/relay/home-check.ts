import { type LogDetails, type Runtime, type SendonceError, within } from '@sendonce/foundation';
import type { Producer } from '@sendonce/producer-core';
import { clusterBehind, type KnownCluster } from '@sendonce/producer-core/transport';
import { copiedOutboxError, isSetupError, otherClusterError, unrecordedHomeError } from '../model/errors.ts';
import { clusterFrom, type Home, isAtHome, judge, type KafkaCluster, type OutboxUse } from '../model/home.ts';
import type { HomeTable } from '../postgres/home-table.ts';
import { Loop } from './loop.ts';

export interface HomeCheckSettings {
  /** The producer whose cluster is compared. Asking for its health also makes a pool connect, and an idle producer probe its cluster. */
  readonly producer: Pick<Producer, 'health'>;
  readonly runtime: Runtime;
  /** Logs a message: as a warning if `details` has a code, and otherwise as information. */
  log(message: string, details?: LogDetails): void;
}

const pollMs = 1_000;
const uncheckedMs = 60_000;
const metadataWaitMs = 3_000;
const maxWrites = 5;

/**
 * Keeps a process from using an outbox that belongs to another Kafka cluster, or that is a copy with the original's events. Once the check
 * has passed, it sends no request of its own: it is repeated inside each request for the lease.
 *
 * @limit Outbox: A physical copy of a database, such as a volume's snapshot, is the same to Postgres as a failover. If the copy is used with
 * the original's Kafka cluster, it sends the original's waiting events again. Run `sendonce adopt --copy --force` on it first.
 */
export class HomeCheck {
  /** The error that says why this process must not use the outbox, or `null`. */
  refusal: SendonceError | null = null;
  readonly #table: HomeTable;
  readonly #settings: HomeCheckSettings;
  readonly #loop: Loop;
  readonly #use: OutboxUse;
  /** The home as it was when the check last passed. */
  #admitted: Home | null = null;
  /** When the home table was last found missing or forbidden; `null` if it can be used. */
  #uncheckedAtMs: number | null = null;
  #checking: Promise<void> | null = null;
  #isStarting = false;
  #isClosed = false;

  constructor(table: HomeTable, settings: HomeCheckSettings) {
    const { runtime } = settings;
    this.#table = table;
    this.#settings = settings;
    const step = async (): Promise<number> => {
      if (!this.hasPassed) await this.check();
      return this.hasPassed ? Number.POSITIVE_INFINITY : pollMs;
    };
    // The relay and the client's health probe report an outage.
    this.#loop = new Loop(runtime, step, () => {});
    this.#use = {
      hasEvents: () => table.hasEvents(),
      // Only a start on a local Kafka asks, typically after a watcher has killed the last process.
      isLeaseRenewed: () => table.isLeaseRenewed({ runtime, isBrief: true, isAborted: () => this.#isClosed }),
    };
  }

  /** It is false during a refusal, and until the check has reached a decision. */
  get hasPassed(): boolean {
    return this.refusal === null && (this.#admitted !== null || this.#uncheckedAtMs !== null);
  }

  isOf(producer: HomeCheckSettings['producer']): boolean {
    return producer === this.#settings.producer;
  }

  /** Rejects with a refusal. While Kafka or the database is unavailable, it resolves, and goes on checking in the background. */
  async start(): Promise<void> {
    this.#isStarting = true;
    await this.check().catch(() => {});
    this.#isStarting = false;
    if (this.refusal !== null) throw this.refusal;
    if (!this.hasPassed) this.#loop.start();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#loop.stop();
  }

  /**
   * Returns `null` if the check has passed. Otherwise it checks with a consumer's cluster, which that may reach before the producer does, and
   * rejects with a refusal or an outage.
   */
  admit(known: KnownCluster): Promise<void> | null {
    if (this.hasPassed) return null;
    return this.check(known).then(() => (this.refusal === null ? undefined : Promise.reject(this.refusal)));
  }

  /** Checks once, unless Kafka has not been reached yet. */
  check(known: KnownCluster | null = clusterBehind(this.#settings.producer.health())): Promise<void> {
    if (known === null) return Promise.resolve();
    this.#checking ??= this.#decide(known)
      .catch((error: unknown) => (isSetupError(error) ? this.#goOnUnchecked(error) : Promise.reject(error)))
      .finally(() => {
        this.#checking = null;
      });
    return this.#checking;
  }

  /**
   * Makes a request for the lease, or resolves to `null` during a refusal. `request` gets a query that finds a row while the home is the one
   * that has passed, and resolves to `undefined` if that has found none. The check is then repeated, which is how a running process vouches
   * for a move.
   */
  async whileAtHome<T>(request: (unchangedSql?: string) => Promise<T | null | undefined>): Promise<T | null> {
    const attempt = (): Promise<T | null | undefined> =>
      this.#uncheckedAtMs === null ? request(this.#table.unchangedSql(this.#admitted!)) : request();
    if (this.#isCurrent()) {
      const result = await attempt().catch((error: unknown) =>
        isSetupError(error) && this.#uncheckedAtMs === null ? undefined : Promise.reject(error),
      );
      if (result !== undefined) return result;
    }
    await this.check();
    return this.hasPassed ? ((await attempt()) ?? null) : null;
  }

  #isCurrent(): boolean {
    const { producer, runtime } = this.#settings;
    if (this.#uncheckedAtMs !== null) return runtime.monotonicMs() - this.#uncheckedAtMs < uncheckedMs;
    const clusterId = clusterBehind(producer.health())?.clusterId;
    return this.hasPassed && (clusterId === undefined || clusterId === this.#admitted!.cluster?.id);
  }

  /** A write may lose a race with another process, so the row is judged again after each. */
  async #decide(known: KnownCluster): Promise<void> {
    const table = this.#table;
    let home = await table.read();
    if (home !== null && isAtHome(home, known.clusterId)) return this.#pass(home);
    const cluster = await this.#describe(known);
    for (let writes = 0; writes < maxWrites; writes++) {
      home ??= await table.create(cluster);
      if (home === null) continue;
      const verdict = await judge(home, cluster, this.#admitted, this.#use);
      if (verdict === 'at-home') return this.#pass(home);
      if (verdict === 'other-cluster') return this.#refuse(otherClusterError(table.label, home.cluster!, cluster));
      if (verdict === 'copy-with-events') return this.#refuse(copiedOutboxError(table.label, home.database));
      home = await table.record(home, cluster, verdict === 'record-anew');
    }
    throw unrecordedHomeError(table.label);
  }

  /** Asks Kafka, since the cluster may have been replaced unnoticed. During an outage, the last cluster ID must do. */
  async #describe(known: KnownCluster): Promise<KafkaCluster> {
    let cluster = clusterFrom({ clusterId: known.clusterId });
    const ask = async (): Promise<void> => {
      if (known.metadata !== undefined) cluster = clusterFrom(await known.metadata([]));
    };
    await within(
      metadataWaitMs,
      ask().catch(() => {}),
      this.#settings.runtime,
    );
    return cluster;
  }

  #pass(home: Home): void {
    if (this.refusal !== null) this.#settings.log(`This process may use the outbox ${this.#table.label} now.`);
    this.refusal = null;
    this.#uncheckedAtMs = null;
    this.#admitted = home;
  }

  #refuse(err: SendonceError): void {
    this.#uncheckedAtMs = null;
    if (this.refusal?.code === err.code) return;
    this.refusal = err;
    if (!this.#isStarting && !this.#isClosed)
      this.#settings.log(err.message, { code: 'SENDONCE_CLUSTER_MISMATCH', err });
  }

  #goOnUnchecked(err: SendonceError): void {
    const isKnown = this.#uncheckedAtMs !== null;
    this.refusal = null;
    this.#uncheckedAtMs = this.#settings.runtime.monotonicMs();
    if (isKnown) return;
    const message = `This process cannot check that the outbox ${this.#table.label} belongs to its Kafka cluster. Have the owner of the tables run "sendonce migrate --grant ROLE". Cause: ${(err.cause as Error).message}`;
    this.#settings.log(message, { code: 'SENDONCE_MIGRATION_PENDING', err });
  }
}
