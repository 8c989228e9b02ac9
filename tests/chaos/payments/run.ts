import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type KafkaBehindProxy, pickPorts, seededRandom } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { Pool } from 'pg';
import { chaosPartitions, rates, startChaosCluster } from '../run.ts';
import { awaitedLater, restartBroker, startDatabase } from '../service-faults.ts';
import { createEntries } from './ledger.ts';
import type { Payment } from './service.ts';

export interface PaymentsChaosOptions {
  readonly seed: number;
  readonly minutes: number;
  /** Payments a second. */
  readonly rate: number;
  readonly say: (line: string) => void;
}

export interface PaymentsChaosReport {
  /** Payments that were acknowledged to their clients. Each must be in the books once, with its debit and its credit. */
  readonly accepted: number;
  readonly missing: number;
  readonly appliedTwice: number;
  /** With a debit and no credit, or the reverse. */
  readonly halfBooked: number;
  /** In the books, and no client paid it. */
  readonly unknown: number;
  /** Requests, those that were repeated included. */
  readonly requests: number;
  /** Messages in the log: a payment whose response got lost is there again. */
  readonly stored: number;
  readonly deadLettered: number;
  /** The longest time in which nothing was applied, while payments were accepted. */
  readonly longestSilenceMs: number;
  readonly faults: Readonly<Record<string, number>>;
}

const accounts = 100;
const maxDelayMs = 1_000;
const retryPauseMs = 300;
const clientTimeoutMs = 15_000;
const openMax = 500;
const pollMs = 500;
const sayEveryMs = 60_000;
/** In the end it is waited for as long as anything moves. */
const longestEndMs = 180_000;
const accidentPauseMs = { least: 1_000, most: 10_000 };
/** So many more payments show that a fault is over. */
const recoveredAfter = 100;
const frozenMs = 12_000;
const downMs = 2_000;

/** The service as a process that is started again whenever it ended. */
class ServiceProcess {
  readonly #environment: NodeJS.ProcessEnv;
  #child: ChildProcess | null = null;
  #isOver = false;
  starts = 0;

  constructor(environment: NodeJS.ProcessEnv) {
    this.#environment = { ...process.env, ...environment };
    void this.#keepRunning();
  }

  kill(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    const child = this.#child;
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill('SIGTERM');
    await ended;
  }

  async #keepRunning(): Promise<void> {
    const flags = ['--conditions=@sendonce/source', '--disable-warning=TimeoutNegativeWarning'];
    while (!this.#isOver) {
      this.starts++;
      this.#child = spawn(process.execPath, [...flags, join(import.meta.dirname, 'run-service.ts')], {
        env: this.#environment,
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      });
      await once(this.#child, 'exit');
      if (!this.#isOver) await sleep(retryPauseMs);
    }
  }
}

/** Clients that pay, and ask again with the same key until they get a response. */
class Clients {
  readonly accepted: string[] = [];
  requests = 0;
  readonly #url: string;
  readonly #open = new Set<Promise<void>>();

  constructor(url: string) {
    this.#url = url;
  }

  async payFor(durationMs: number, rate: number): Promise<void> {
    const startedMs = performance.now();
    for (let started = 0; performance.now() - startedMs < durationMs; started++) {
      await sleep(Math.max(0, startedMs + (started * 1_000) / rate - performance.now()));
      while (this.#open.size >= openMax) await Promise.race(this.#open);
      const open: Promise<void> = this.#pay(`payment-${started}`).finally(() => this.#open.delete(open));
      this.#open.add(open);
    }
  }

  async allAccepted(): Promise<void> {
    await Promise.all(this.#open);
  }

  async #pay(key: string): Promise<void> {
    while (!(await this.#ask(key))) await sleep(retryPauseMs);
    this.accepted.push(key);
  }

  async #ask(key: string): Promise<boolean> {
    this.requests++;
    const payment: Payment = { key, account: `account-${Number(key.split('-')[1]) % accounts}`, amount: 12.5 };
    try {
      const response = await fetch(this.#url, {
        method: 'POST',
        body: JSON.stringify(payment),
        signal: AbortSignal.timeout(clientTimeoutMs),
      });
      await response.text();
      return response.status === 201;
    } catch {
      return false;
    }
  }
}

/** Everything fails in turn. The next fault comes when payments are accepted again, so that a busy machine has its time. */
async function injectFaults(
  { kafka, proxy }: KafkaBehindProxy,
  service: ServiceProcess,
  postgres: PostgresService,
  clients: Clients,
  random: () => number,
  signal: AbortSignal,
): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  const pause = (ms: number) => sleep(ms, undefined, { signal }).catch(() => {});
  const anyBroker = (): number => kafka.brokerIds[Math.floor(random() * kafka.brokerIds.length)]!;
  const injected: Readonly<Record<string, () => unknown>> = {
    'service killed': () => service.kill('SIGKILL'),
    'broker killed': async () => {
      const brokerId = anyBroker();
      await kafka.kill(brokerId);
      await pause(downMs);
      await restartBroker(kafka, brokerId);
    },
    'Postgres crashed': async () => {
      await postgres.stop('immediate');
      await pause(downMs);
      await startDatabase(postgres);
    },
    'broker frozen': async () => {
      const brokerId = anyBroker();
      kafka.freeze(brokerId);
      await pause(frozenMs);
      kafka.resume(brokerId);
    },
    'service stopped': () => service.kill('SIGTERM'),
    'connections reset': () => proxy.resetConnections(anyBroker()),
  };
  for (;;) {
    for (const [name, cause] of Object.entries(injected)) {
      await pause(accidentPauseMs.least + random() * (accidentPauseMs.most - accidentPauseMs.least));
      if (signal.aborted) return counts;
      counts.set(name, (counts.get(name) ?? 0) + 1);
      await cause();
      const { length } = clients.accepted;
      while (clients.accepted.length < length + recoveredAfter && !signal.aborted) await pause(pollMs);
    }
  }
}

interface Booking {
  readonly payment: string;
  readonly debits: number;
  readonly credits: number;
}

/** Looks into the books all the time: how long did nothing get into them? */
class Books {
  readonly #pool: Pool;
  #applied = 0;
  /** Debits beyond one for each payment. */
  repeated = 0;
  #lastMs = performance.now();
  longestSilenceMs = 0;

  constructor(pool: Pool) {
    this.#pool = pool;
  }

  get applied(): number {
    return this.#applied;
  }

  /** Since something was applied, or nothing was missing. */
  get silenceMs(): number {
    return performance.now() - this.#lastMs;
  }

  /** `accepted`: what was acknowledged to clients by now. Nothing can be missing while all of it is there. */
  async look(accepted: number): Promise<void> {
    const [applied, entries] = await this.#pool
      .query('SELECT count(DISTINCT payment)::int AS applied, count(*)::int AS entries FROM entries WHERE amount < 0')
      .then(({ rows }) => [rows[0].applied as number, rows[0].entries as number] as const)
      .catch(() => [this.#applied, this.#applied + this.repeated] as const);
    this.repeated = entries - applied;
    const nowMs = performance.now();
    if (applied > this.#applied || applied >= accepted) this.#lastMs = nowMs;
    this.longestSilenceMs = Math.max(this.longestSilenceMs, nowMs - this.#lastMs);
    this.#applied = applied;
  }

  async bookings(): Promise<readonly Booking[]> {
    const { rows } = await this.#pool.query<Booking>(
      `SELECT payment, count(*) FILTER (WHERE amount < 0)::int AS debits, count(*) FILTER (WHERE amount > 0)::int AS credits
       FROM entries GROUP BY payment`,
    );
    return rows;
  }
}

async function createTopics({ kafka }: KafkaBehindProxy): Promise<void> {
  await kafka.createTopic({ topic: 'payments', partitions: chaosPartitions, replicationFactor: 3 });
  await kafka.createTopic({ topic: 'payments.failed', partitions: 1, replicationFactor: 3 });
}

/** Payments at a steady rate, while everything fails that can. Then the faults end, and the books are compared with what was acknowledged to clients. */
export async function runPaymentsChaos({
  seed,
  minutes,
  rate,
  say,
}: PaymentsChaosOptions): Promise<PaymentsChaosReport> {
  await using started = new AsyncDisposableStack();
  const [cluster, postgres] = await Promise.all([
    startChaosCluster().then((service) => started.use(service)),
    startPostgres({ own: true }).then((service) => started.use(service)),
  ]);
  await createTopics(cluster);
  const pool = started.adopt(new Pool({ connectionString: postgres.url }), (each) => each.end());
  // It crashes on purpose.
  pool.on('error', () => {});
  await pool.query(createEntries);
  const [port] = await pickPorts(1);
  const environment = { KAFKA_BROKERS: cluster.bootstrap.join(','), DATABASE_URL: postgres.url, PORT: `${port}` };
  const service = started.adopt(new ServiceProcess(environment), (each) => each.end());
  const clients = new Clients(`http://127.0.0.1:${port}/`);

  const { proxy, kafka } = cluster;
  const over = new AbortController();
  proxy.faults.injectRandom(rates, { seed, maxDelayMs });
  const injecting = awaitedLater(injectFaults(cluster, service, postgres, clients, seededRandom(seed), over.signal));
  const books = new Books(pool);
  let isWatched = true;
  let saidMs = performance.now();
  const watching = (async () => {
    while (isWatched) {
      await sleep(pollMs);
      await books.look(clients.accepted.length);
      if (performance.now() - saidMs < sayEveryMs) continue;
      saidMs = performance.now();
      const { applied, repeated, longestSilenceMs } = books;
      say(
        `${clients.accepted.length} accepted, ${applied} applied, ${repeated} of them twice; longest silence ${Math.round(longestSilenceMs / 1_000)} s`,
      );
    }
  })();
  await clients.payFor(minutes * 60_000, rate);
  over.abort();
  const injected = await injecting;
  proxy.faults.clear();
  say('faults ended');
  await clients.allAccepted();
  while (books.applied < clients.accepted.length && books.silenceMs < longestEndMs) await sleep(pollMs);
  isWatched = false;
  await watching;
  const bookings = await books.bookings();
  const booked = new Set(bookings.map(({ payment }) => payment));
  const accepted = new Set(clients.accepted);
  return {
    accepted: accepted.size,
    missing: [...accepted].filter((key) => !booked.has(key)).length,
    appliedTwice: bookings.filter(({ debits, credits }) => debits > 1 || credits > 1).length,
    halfBooked: bookings.filter(({ debits, credits }) => debits !== credits).length,
    unknown: [...booked].filter((key) => !accepted.has(key)).length,
    requests: clients.requests,
    stored: (await kafka.readAll('payments')).length,
    deadLettered: (await kafka.readAll('payments.failed')).length,
    longestSilenceMs: Math.round(books.longestSilenceMs),
    faults: Object.fromEntries([...injected, ...proxy.faults.counts]),
  };
}
