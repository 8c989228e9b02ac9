import { randomUUID } from 'node:crypto';
import {
  type LogDetails,
  type Resolvers,
  type Runtime,
  type SendonceError,
  within,
  withResolvers,
} from '@sendonce/foundation';
import { clusterMismatchError, isSetupError } from '../model/errors.ts';
import type { ClientTable, ConflictingClient } from '../postgres/client-table.ts';
import { Loop } from './loop.ts';

/** The Kafka cluster that a client publishes to. */
export interface ClusterSource {
  /** Returns the cluster ID that was last seen: `undefined` until Kafka has been reached, and `null` if its brokers report none. */
  id(): string | null | undefined;
  /** Requests the cluster ID from Kafka again. */
  refresh(): Promise<unknown>;
}

export interface GuardSettings {
  readonly cluster: ClusterSource;
  readonly runtime: Runtime;
  /** Logs a message: as a warning if `details` has a code, and otherwise as information. */
  log(message: string, details?: LogDetails): void;
}

const pollMs = 1_000;
const uncheckedPollMs = 60_000;
/** A client that is asked to confirm its row reports after this time that it still waits for Kafka, so that it does not look crashed. */
const postponeAfterMs = 2_000;
/** A client whose statements take longer than this may not respond within `maxSilentPolls`. */
const slowStatementMs = 1_000;
/**
 * A client of another cluster that has not confirmed its row for this many consecutive polls is taken to have crashed. Polls are counted
 * rather than time, so that a database outage does not make a live client look crashed.
 */
const maxSilentPolls = 6;

const hasSlowMark = (rows: readonly ConflictingClient[]): boolean => rows.some(({ isSlowMark }) => isSlowMark);

// See rule O5 (one Kafka cluster for each outbox).
/**
 * Ensures that all live clients of an outbox use the same Kafka cluster. Any client's relay may send any row, so with two
 * clusters, events would go to the wrong one.
 *
 * 1. Each client has a row with its cluster ID, and reads that row every second.
 * 2. A new client that finds rows with another cluster ID flags them, which asks their clients to confirm them.
 * 3. Each of those clients first requests its cluster ID again, because the cluster at its address may have been replaced. Then it rewrites
 *    its row.
 * 4. If one of them confirms the other cluster, the new client refuses to publish. If none responds, they have crashed, and the new client
 *    deletes their rows.
 *
 * A client whose Postgres or Kafka is slow cannot confirm in time, so it leaves a slow mark in the table. Nobody is taken to have crashed
 * while a mark is there. The mark ends when its client confirms without being slow, or stops renewing it. For Postgres, the client writes the
 * mark before it is asked: a statement that is still on its way leaves no trace on the server, and a pooler hides whose connection is open.
 *
 * With heartbeats, nobody would have to ask, but every client would write to the database all day.
 *
 * @limit Outbox: Two deployments that share an outbox, but not a Kafka cluster, send each other's events. sendonce detects that only
 * between running clients that have reached Kafka and see different cluster IDs. The check needs the table of clients, which
 * `sendonce migrate` creates, and standalone relays make no check. Give each deployment its own `schema`.
 */
export class ClusterGuard {
  /** The error that says why this client must not publish, or `null` if it may. */
  refusal: SendonceError | null = null;
  /** Whether this client's relay may publish. It is also false until the check has reached a decision. */
  mayRelay = false;
  readonly #id = randomUUID();
  readonly #table: ClientTable;
  readonly #label: string;
  readonly #settings: GuardSettings;
  readonly #loop: Loop;
  readonly #closing = withResolvers<void>();
  #started: Resolvers<void> | null = withResolvers();
  #conflicting: readonly ConflictingClient[] = [];
  #silentPolls = 0;
  #hasRegistered = false;
  #isMarkedSlow = false;
  #isUnchecked = false;
  #isClosing = false;

  constructor(table: ClientTable, label: string, settings: GuardSettings) {
    this.#table = table;
    this.#label = label;
    this.#settings = settings;
    this.#loop = new Loop(
      settings.runtime,
      () => this.#step(),
      () => {},
    );
  }

  /**
   * Starts checking, and rejects with the {@link refusal} if the clusters conflict. While Kafka or the database is unavailable, it resolves
   * without a decision.
   */
  async start(): Promise<void> {
    const { promise } = this.#started!;
    this.#loop.start();
    await promise;
    if (this.refusal !== null) throw this.refusal;
  }

  /** Stops checking, and deletes this client's row. Never rejects: a row that is left behind is cleaned up as after a crash. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#closing.resolve();
    await this.#loop.stop();
    if (this.#hasRegistered) await this.#table.remove(this.#id).catch(() => {});
  }

  async #step(): Promise<number> {
    let isWaiting = false;
    try {
      await this.#check();
      this.#isUnchecked = false;
      isWaiting = !this.mayRelay && this.refusal === null && this.#conflicting.length > 0;
    } catch (error) {
      // An outage is not logged here, because the relay and the client's health probe already report it.
      this.#silentPolls = 0;
      if (isSetupError(error)) this.#goOnUnchecked(error);
    }
    if (!isWaiting) {
      this.#started?.resolve();
      this.#started = null;
    }
    return this.#isUnchecked ? uncheckedPollMs : pollMs;
  }

  async #check(): Promise<void> {
    const { cluster, runtime } = this.#settings;
    const known = cluster.id();
    if (known === undefined) return;
    if (known === null) return this.#admit();
    const readAtMs = runtime.monotonicMs();
    const own = await this.#table.read(this.#id);
    const isSlow = runtime.monotonicMs() - readAtMs > slowStatementMs;
    if (own?.state === 'confirmed' && own.clusterId === known && (this.#isMarkedSlow || !isSlow)) return this.#admit();
    if (this.#hasRegistered) await this.#refresh();
    // A closing client must not confirm a cluster ID that may be out of date.
    if (this.#isClosing) return;
    await this.#register(cluster.id() ?? known, isSlow);
  }

  /**
   * Requests the cluster ID from Kafka again. If another client has asked this one to confirm its row, this one waits for the request,
   * and renews its slow mark meanwhile so that it does not look crashed. The transport's timeouts bound that wait. If Kafka does not
   * respond, the client goes on with the cluster ID that it last saw.
   */
  async #refresh(): Promise<void> {
    const { cluster, runtime } = this.#settings;
    const refreshing = cluster.refresh().catch(() => {});
    let hasEnded = await within(postponeAfterMs, refreshing, runtime);
    while (!hasEnded && (await this.#table.postpone(this.#id)))
      hasEnded = await within(postponeAfterMs, Promise.race([refreshing, this.#closing.promise]), runtime);
  }

  async #register(clusterId: string, isSlow: boolean): Promise<void> {
    const asked = this.#conflicting;
    const silent = this.#silentPolls >= maxSilentPolls ? asked : [];
    const removals = { silent, abandoned: !this.#hasRegistered };
    const conflicting = await this.#table.register(this.#id, clusterId, removals, isSlow);
    this.#hasRegistered = true;
    this.#isMarkedSlow = isSlow;
    if (conflicting.length === 0) return this.#admit();
    this.mayRelay = false;
    this.#conflicting = conflicting;
    // Only a starting client waits for a postponed confirmation. A running one would accept events meanwhile, which the other might send.
    const responded = conflicting.filter(({ isSlowMark }) => !isSlowMark || this.#started === null);
    const live = asked.length > 0 && responded.find(({ stamp }) => !asked.some((each) => each.stamp === stamp));
    if (hasSlowMark(conflicting) && !hasSlowMark(asked))
      this.#settings.log(
        `This client waits for a slow client of the outbox ${this.#label} to confirm its Kafka cluster.`,
      );
    this.#silentPolls = live || hasSlowMark(conflicting) ? 0 : this.#silentPolls + 1;
    if (!live || this.refusal !== null) return;
    const err = clusterMismatchError(this.#label, clusterId, live.clusterId);
    this.refusal = err;
    if (this.#started === null) this.#settings.log(err.message, { code: 'SENDONCE_CLUSTER_MISMATCH', err });
  }

  #admit(): void {
    if (this.refusal !== null) this.#settings.log(`This client publishes through the outbox ${this.#label} again.`);
    this.refusal = null;
    this.mayRelay = true;
    this.#conflicting = [];
    this.#silentPolls = 0;
  }

  #goOnUnchecked(err: SendonceError): void {
    this.#admit();
    if (this.#isUnchecked) return;
    this.#isUnchecked = true;
    const message = `This client cannot check that all users of the outbox ${this.#label} have the same Kafka cluster. Have the owner of the tables run "sendonce migrate --grant ROLE". Cause: ${(err.cause as Error).message}`;
    this.#settings.log(message, { code: 'SENDONCE_MIGRATION_PENDING', err });
  }
}
