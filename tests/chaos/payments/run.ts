/**
 * Two instances of an HTTP service on `createClient` publish payments through the outbox. The ledger charges them through `call`, books
 * them with Drizzle and publishes receipts, half of them delayed. One group stores the receipts, and one mails them with its keys in
 * Redis. The test has two parts:
 *
 * 1. The instances are deployed in turn, and the provider ignores idempotency keys. No charge or mail may be repeated.
 * 2. The provider honours keys. The instances, the brokers, Postgres and Redis fail in turn, a proxy loses and delays Kafka's requests,
 *    and dead letters are replayed.
 *
 * Every accepted payment must have one charge, one debit, one credit and one receipt. A mail may be repeated only by a kill or a Redis
 * outage, and memory and handles must not grow. A fourth group charges with a random key and the handler's own signal; `test:long`
 * requires that both parts catch it. With more `--minutes` this is the soak test. Ctrl-C ends the faults and runs the audit.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '@sendonce/test-services';
import { chaosPartitions, rates } from '../run.ts';
import { audit, type Evidence, maxHandles, repeatsOf } from './audit.ts';
import { Clients } from './clients.ts';
import { type Deployment, deploy } from './deployment.ts';
import { approveAndReplay, deployOf, type Fault, faultsOf } from './faults.ts';
import type { Instance, Usage } from './instance.ts';
import { deadLetterTopic, type Payment } from './payment.ts';
import { Progress } from './progress.ts';

export interface PaymentsChaosOptions {
  readonly seed: number;
  /** How long the faults go on. Each comes at least once. */
  readonly minutes: number;
  /** Payments a second. */
  readonly rate: number;
  readonly say: (line: string) => void;
  /** Called when the service runs. Its signal ends the faults early. */
  readonly onStart?: () => AbortSignal;
}

export interface PaymentsChaosReport {
  /** Must be empty. */
  readonly findings: ReturnType<typeof audit>;
  readonly figures: ReturnType<typeof figuresOf>;
  readonly faults: Readonly<Record<string, number>>;
}

/**
 * First orderly deploys, against a provider that ignores idempotency keys. Then everything fails in turn, against one that honours them. In
 * the end the books are compared with what clients were told and what the provider did.
 */
export async function runPaymentsChaos(options: PaymentsChaosOptions): Promise<PaymentsChaosReport> {
  const { seed, minutes, rate, say } = options;
  await using started = new AsyncDisposableStack();
  say('starting three brokers, Postgres, Redis and two instances');
  const deployment = await deploy(started);
  const { cluster, provider, instances } = deployment;
  const stop = options.onStart?.();
  const urls = instances.map(({ url }) => url);
  const clients = new Clients(urls, deployment.producer);
  const { accepted } = clients;
  const progress = started.use(new Progress(deployment.pool, accepted));
  const random = seededRandom(seed);
  const faults: Record<string, number> = {};
  const replayed = new Map<string, number>();
  const incidents: string[] = [];

  const replay = (): Promise<void> =>
    approveAndReplay(deployment, (id) => replayed.set(id, replayed.get(id) ?? provider.requests.length));
  /** Each fault comes when the whole path moves again, and the provider is slow just before it, so that it hits running calls. */
  const inject = async ([name, cause]: Fault): Promise<void> => {
    if (stop?.aborted) return;
    await progress.reach(progress.completed + 2 * rate);
    provider.isSlow = true;
    await sleep(500 + 1_000 * random());
    provider.isSlow = false;
    await cause();
    faults[name] = (faults[name] ?? 0) + 1;
    say(`${name}: ${accepted.length} payments accepted, ${progress.completed} completed`);
  };
  const settle = async (): Promise<void> => {
    await progress.reach(accepted.length, replay);
    await instances[0].get('idle').catch((error: Error) => incidents.push(error.message));
  };

  await clients.payDuring(rate, progress, async () => {
    for (const instance of [...instances, ...instances]) await inject(deployOf(instance));
  });
  await settle();
  const acceptedInDeploys = [...accepted];
  const before = await Promise.all(instances.map(usageAtRest));

  say('the provider honours keys from now on');
  provider.honoursKeys = true;
  const round = faultsOf(deployment, random, replay);
  const endMs = performance.now() + minutes * 60_000;
  await clients.payDuring(rate, progress, async () => {
    cluster.proxy.faults.injectRandom(rates, { seed, maxDelayMs: 1_000 });
    for (let turn = 0; !stop?.aborted && (turn < round.length || performance.now() < endMs); turn++)
      await inject(round[turn % round.length]!);
    Object.assign(faults, Object.fromEntries(cluster.proxy.faults.counts));
    cluster.proxy.faults.clear();
  });
  say('the faults have ended');
  await settle();
  const after = await Promise.all(instances.map(usageAtRest));
  await Promise.all(instances.map((each) => each.end('SIGTERM')));

  const evidence: Evidence = {
    ...(await readBooks(deployment)),
    accepted,
    acceptedInDeploys,
    resent: clients.resent,
    requests: provider.requests,
    replayed,
    maxRepeatedMails: chaosPartitions * ((faults['service killed'] ?? 0) + (faults['Redis stopped'] ?? 0)),
    usage: before.map((each, index) => ({ before: each, after: after[index]! })),
    incidents: [...incidents, ...clients.wrongResponses, ...instances.flatMap(({ crashes }) => crashes)],
  };
  return { findings: audit(evidence), figures: figuresOf(evidence, progress), faults };
}

async function readBooks({ cluster: { kafka }, pool, producer }: Deployment) {
  // `readAll` waits for a record at the last offset, where a replay leaves a transaction marker.
  for (let partition = 0; partition < chaosPartitions; partition++)
    await producer.send({ topic: 'payments', partition, value: null });
  const records = (await kafka.readAll('payments')).filter(({ value }) => value !== null);
  const rowsOf = async (table: string) => (await pool.query(`TABLE ${table}`)).rows;
  return {
    stored: records.map(({ value }) => (JSON.parse(String(value)) as Payment).id),
    deadLetterErrors: (await kafka.readAll(deadLetterTopic)).map(({ headers }) => String(headers['parked-error'])),
    entries: await rowsOf('entries'),
    balances: await rowsOf('balances'),
    receipts: (await rowsOf('receipts')).map(({ payment }) => payment as string),
  };
}

/** Connections that are kept alive end some seconds after their last request; what has leaked stays. */
async function usageAtRest(instance: Instance): Promise<Usage> {
  for (let tries = 1; ; tries++) {
    const usage = await instance.get<Usage>('usage');
    if (usage.handles <= maxHandles || tries === 20) return usage;
    await sleep(1_000);
  }
}

function figuresOf(evidence: Evidence, { longestSilenceMs }: Progress) {
  const { accepted, acceptedInDeploys, stored, replayed, requests } = evidence;
  const broken = repeatsOf(evidence, 'broken charge');
  return {
    accepted: accepted.length,
    acceptedInDeploys: acceptedInDeploys.length,
    stored: stored.length,
    replayed: replayed.size,
    repeatedChargeRequests: requests.filter(({ operation }) => operation === 'charge').length - accepted.length,
    mailedTwice: repeatsOf(evidence, 'mail').inFaults.length,
    brokenChargedTwiceInDeploys: broken.inDeploys.length,
    brokenChargedTwiceInFaults: broken.inFaults.length,
    longestSilenceMs: Math.round(longestSilenceMs),
  };
}
