/**
 * The CPU time of ordinary shapes of events, as ratios to the plain shape of the same size:
 *
 *   npm run shapes -w bench [-- --only 'default|date' --turn-ms 15]
 *
 * Each shape goes through `event()`, through decoding, and through a whole consumer that decodes and deduplicates it in memory. It does so
 * with 20 lines and with 200. If a shape's time is linear, its two ratios are about equal.
 */
import { parseArgs } from 'node:util';
import { defineTopic } from '@sendonce/client';
import { createConsumer, type DecodeContext, decodeFunctionOf } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { tableHead, tableRow } from '../side-by-side/turns.ts';
import { type Shape, shapes } from './shapes.ts';

const { values } = parseArgs({
  options: { only: { type: 'string', default: '' }, 'turn-ms': { type: 'string', default: '15' } },
});
const turnUs = 1_000 * Number(values['turn-ms']);
if (!(turnUs > 0)) throw new RangeError(`--turn-ms must be a positive number, not ${values['turn-ms']}.`);
const sizes = [20, 200];
const [warmUpTurns, measuredTurns] = [2, 5];

/** Takes one turn, and returns the CPU µs for one event. */
type Turn = () => number | Promise<number>;

function cpuUs(): number {
  const { user, system } = process.threadCpuUsage();
  return user + system;
}

function costOf(work: () => unknown): number {
  const start = cpuUs();
  for (let count = 1; ; count++) {
    work();
    const spent = cpuUs() - start;
    if (spent >= turnUs) return spent / count;
  }
}

const topicOf = ({ schema }: Shape) => defineTopic('orders', { events: { placed: schema } });

/** Measures from the first event to the last, which leaves out joining the group. */
async function consumerCost(shape: Shape, json: string, count: number): Promise<number> {
  const cluster = createMemoryCluster({ topics: { orders: { partitions: 1 } } });
  await using producer = await createProducer({ transport: cluster.transport() });
  await producer.sendBatch(
    Array.from({ length: count + 1 }, (_, serial) => ({
      topic: 'orders',
      value: `{"serial":${serial},${json.slice(1)}`,
      headers: { 'idempotency-key': String(serial) },
    })),
  );
  const key = shape.pointers?.map((jsonPointer) => ({ jsonPointer }));
  const done = Promise.withResolvers<number>();
  let [handled, start] = [0, 0];
  await using _consumer = await createConsumer({
    transport: cluster.transport(),
    groupId: 'shapes',
    topics: ['orders'],
    decode: topicOf(shape),
    dedup: createDeduplicator({ store: memoryStore(), namespace: 'shapes', ...(key && { key }) }),
    handle() {
      if (handled === 0) start = cpuUs();
      if (handled++ === count) done.resolve((cpuUs() - start) / count);
    },
  });
  return await done.promise;
}

function turnsOf(shape: Shape, lines: number): Turn[] {
  const [topic, value] = [topicOf(shape), shape.value(lines)];
  const event = () => topic.event('placed', value as never);
  const sent = JSON.stringify(event().value);
  const json = shape.foreign?.(sent) ?? sent;
  const [decode, bytes] = [decodeFunctionOf(topic), Buffer.from(json)];
  return [
    () => costOf(event),
    () => costOf(() => decode(bytes, { topic: 'orders' } as DecodeContext)),
    // A line takes the consumer about 4 µs.
    () => consumerCost(shape, json, Math.ceil(turnUs / (4 * lines))),
  ];
}

const rows = Object.entries(shapes)
  .filter(([name]) => name === 'plain' || new RegExp(values.only).test(name))
  .map(([name, shape]) => ({
    name,
    cells: sizes.flatMap((lines) => turnsOf(shape, lines)).map((turn) => ({ turn, costs: [] as number[] })),
  }));

// The shapes take short turns, so that whatever slows the machine slows all of them.
for (let round = 0; round < warmUpTurns + measuredTurns; round++)
  for (const { turn, costs } of rows.flatMap(({ cells }) => cells)) costs.push(await turn());

const medians = rows.map(({ cells }) =>
  cells.map(({ costs }) => costs.slice(warmUpTurns).sort((a, b) => a - b)[measuredTurns >> 1]!),
);
console.log(tableHead(['Shape', ...sizes.flatMap((lines) => [`${lines} lines: event()`, 'decode', 'consumer'])]));
for (const [row, { name }] of rows.entries()) {
  const cells = medians[row]!.map((cost, column) =>
    row === 0 ? `${cost.toFixed(0)} µs` : (cost / medians[0]![column]!).toFixed(1),
  );
  console.log(tableRow([name, ...cells]));
}
