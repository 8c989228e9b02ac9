/**
 * Whole consumers that deduplicate a backlog in Redis: one that is written by hand on kafkajs, against `createClient`. Each has its own
 * process, and they take turns. The one by hand skips a key that a crashed process still holds, and so would lose that event.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { createClient } from '@sendonce/client';
import { Redis } from 'ioredis';
import { DelayingProxy } from '../kafka/delaying-proxy.ts';
import { orderOf } from '../payments/order.ts';
import { type Builds, type Client, clientsOf } from '../side-by-side/builds.ts';
import { TurnTaker } from '../side-by-side/turns.ts';
import { startProvider } from './provider.ts';
import type { Mode, Setup, Subject, Turn } from './run-consumer.ts';

/** What is in the backlog, and what a handler does. A large event has 2 KB, and is validated with a schema. */
const workloads = {
  '35 bytes': { isLarge: false, makesRequest: false },
  '2 KB': { isLarge: true, makesRequest: false },
  '2 KB, 5 ms request': { isLarge: true, makesRequest: true },
};
const modeNames = {
  single: 'one at a time',
  concurrent: '`concurrency: 32`',
  batch: '`handleBatch`',
  marks: '`handleBatch`, awaited `markDone`',
};

interface Case {
  readonly workload: keyof typeof workloads;
  readonly mode: Mode;
  /** The share of `Sizes.events` that each subject handles. Slow cases get less. */
  readonly share: number;
  readonly hasTelemetry?: boolean;
}

const allCases: readonly Case[] = [
  { workload: '35 bytes', mode: 'single', share: 0.25, hasTelemetry: true },
  { workload: '35 bytes', mode: 'concurrent', share: 1 },
  // This case stores each mark before the next effect, so its peer is the hand-written consumer that handles one event at a time.
  { workload: '35 bytes', mode: 'marks', share: 0.25 },
  { workload: '35 bytes', mode: 'batch', share: 1 },
  { workload: '2 KB', mode: 'single', share: 0.25 },
  { workload: '2 KB', mode: 'concurrent', share: 0.5 },
  { workload: '2 KB, 5 ms request', mode: 'single', share: 0.1 },
  { workload: '2 KB, 5 ms request', mode: 'concurrent', share: 0.25 },
];
const partitions = 6;
const countedTurns = 6;

export interface Sizes {
  /** How many events are counted in the fastest cases. */
  readonly events: number;
  /** How many events each subject handles first. V8 goes on compiling for about 35,000. */
  readonly warmUp: number;
}

interface TurnPlan {
  readonly eventsPerTurn: number;
  readonly warmUpTurns: number;
}

function planOf({ share }: Case, { events, warmUp }: Sizes): TurnPlan {
  const eventsPerTurn = Math.ceil((events * share) / countedTurns);
  return { eventsPerTurn, warmUpTurns: Math.ceil(warmUp / eventsPerTurn) };
}

/** A turn may take one batch more than its share, and some partitions run out before the others. */
function backlogOf({ eventsPerTurn, warmUpTurns }: TurnPlan): number {
  return 1.3 * (warmUpTurns + countedTurns) * (eventsPerTurn + 500);
}

type Row = Record<string, string | number>;

/** `only` chooses the cases of some workloads, such as `35 bytes`, or of some modes, such as `marks`. */
export async function benchConsumers(
  brokers: readonly string[],
  redisUrl: string,
  sizes: Sizes,
  builds: Builds,
  only?: readonly string[],
): Promise<Row[]> {
  const cases = allCases.filter(
    ({ workload, mode }) => only?.some((name) => name === workload || name === mode) ?? true,
  );
  if (cases.length === 0) throw new Error(`--only takes: ${Object.keys({ ...workloads, ...modeNames }).join(';')}`);
  const topicOf = (isLarge: boolean): Promise<string> => {
    const readers = cases.filter(({ workload }) => workloads[workload].isLarge === isLarge);
    return fillTopic(brokers, Math.max(0, ...readers.map((each) => backlogOf(planOf(each, sizes)))), isLarge);
  };
  const [smallTopic, largeTopic] = [await topicOf(false), await topicOf(true)];
  using provider = await startProvider();
  using proxy = await DelayingProxy.start(1);
  proxy.leadTo([Number(new URL(redisUrl).port)]);
  proxy.roundTripMs = 1;
  const admin = new Redis(redisUrl);
  const rows: Row[] = [];
  for (const [distance, url] of [
    ['1 ms away', `redis://${proxy.bootstrap[0]}`],
    ['same machine', redisUrl],
  ] as const)
    for (const each of cases) {
      const { workload, mode, hasTelemetry } = each;
      const { isLarge, makesRequest } = workloads[workload];
      // Beside a request of 5 ms, the distance of Redis matters little.
      if (makesRequest && url === redisUrl) continue;
      const own: Subject[] = hasTelemetry ? ['sendonce', 'with telemetry'] : ['sendonce'];
      const clients = [...clientsOf(['by hand'], { package: builds.package }), ...clientsOf(own, builds)];
      const topic = isLarge ? largeTopic : smallTopic;
      const providerUrl = makesRequest ? provider.url : null;
      const shared = { mode, brokers, topic, partitions, redisUrl: url, hasSchema: isLarge, providerUrl };
      const [byHand, ...ours] = await inTurns(clients, shared, planOf(each, sizes));
      for (const [index, turns] of ours.entries()) {
        const { name } = clients[index + 1]!;
        const label = name === 'sendonce' ? modeNames[mode] : `${modeNames[mode]}, ${name}`;
        rows.push({ event: workload, case: label, Redis: distance, ...compare(byHand!, turns) });
      }
      await admin.flushall();
    }
  admin.disconnect();
  return rows;
}

async function fillTopic(brokers: readonly string[], events: number, isLarge: boolean): Promise<string> {
  const topic = `backlog-${randomUUID().slice(0, 8)}`;
  const sendonce = await createClient({ kafka: { brokers }, logger: () => {} });
  await sendonce.ensureTopics({ [topic]: { partitions } });
  const eventOf = (id: number) => ({
    topic,
    key: `account-${id}`,
    value: isLarge ? orderOf(`order-${id}`, `account-${id}`, 20) : { id, account: 'a', total: 20 },
  });
  for (let from = 0; from < events; from += 1_000)
    await sendonce.publish(Array.from({ length: 1_000 }, (_, index) => eventOf(from + index)));
  await sendonce.close();
  return topic;
}

/** Returns the counted turns of each subject. */
async function inTurns(
  clients: readonly Client[],
  shared: Omit<Setup, 'subject'>,
  { eventsPerTurn, warmUpTurns }: TurnPlan,
): Promise<Turn[][]> {
  using running = new DisposableStack();
  const program = join(import.meta.dirname, 'run-consumer.ts');
  const subjects: { readonly taker: TurnTaker<Turn>; readonly turns: Turn[] }[] = [];
  for (const { subject, nodeFlags } of clients) {
    const command = [process.execPath, ...nodeFlags, program, JSON.stringify({ ...shared, subject })];
    subjects.push({ taker: running.use(await TurnTaker.start(command)), turns: [] });
  }
  for (let turn = 0; turn < warmUpTurns + countedTurns; turn++)
    for (const { taker, turns } of turn % 2 === 0 ? subjects : subjects.toReversed())
      turns.push(await taker.measure(eventsPerTurn));
  return subjects.map(({ turns }) => turns.slice(warmUpTurns));
}

const sum = (turns: readonly Turn[], field: keyof Turn): number => turns.reduce((all, turn) => all + turn[field], 0);
const rateOf = (turns: readonly Turn[]): number => (1_000 * sum(turns, 'events')) / sum(turns, 'ms');

function compare(byHand: readonly Turn[], ours: readonly Turn[]): Row {
  const ratios = ours.map((turn, index) => rateOf([turn]) / rateOf([byHand[index]!]));
  return {
    'by hand': rateOf(byHand),
    sendonce: rateOf(ours),
    ratio: (rateOf(ours) / rateOf(byHand)).toFixed(2),
    'in single turns': `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`,
    "Node's µs by hand": sum(byHand, 'cpuMicros') / sum(byHand, 'events'),
    "Node's µs with sendonce": sum(ours, 'cpuMicros') / sum(ours, 'events'),
  };
}
