import type { Producer, ProducerOptions } from '@sendonce/producer-core';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { readingTimeMs } from '../narration/reader.ts';
import { Provider } from '../system/provider.ts';
import { chaos } from './chaos.ts';
import { chapters, storyLength } from './index.ts';
import { playScene, type Scene } from './stage.ts';
import { transactions } from './transactions.ts';
import { wholePath } from './whole-path.ts';

/** The whole path starts a database, which takes its time where others work, too. */
vi.setConfig({ testTimeout: 120_000 });

type Sabotage = (options: ProducerOptions) => ProducerOptions;

const saboteur = vi.hoisted(() => ({
  change: (options: ProducerOptions) => options,
  exchange: (producer: Producer) => producer,
}));

vi.mock('@sendonce/producer-core', async (importOriginal) => {
  const original = await importOriginal<typeof import('@sendonce/producer-core')>();
  return {
    ...original,
    createProducer: async (options: ProducerOptions) =>
      saboteur.exchange(await original.createProducer(saboteur.change(options))),
  };
});

afterEach(() => {
  vi.restoreAllMocks();
  saboteur.change = (options) => options;
  saboteur.exchange = (producer) => producer;
});

const played = new Map<string, ReturnType<typeof playScene>>();

/** As visitors see it. Played once for all tests. */
function asWritten(scene: Scene, seed: number): ReturnType<typeof playScene> {
  const key = `${scene.title} ${seed}`;
  const script = played.get(key) ?? playScene(scene, seed);
  played.set(key, script);
  return script;
}

async function failedChecks(playing: ReturnType<typeof playScene>): Promise<string[]> {
  const script = await playing;
  expect(script.some(({ type }) => type === 'check')).toBe(true);
  return script.flatMap((item) => (item.type === 'check' && !item.held ? [`${item.claim}: ${item.detail}`] : []));
}

const silent = { info: () => {}, warn: () => {} };
const withoutIdempotence: Sabotage = (options) => ({ logger: silent, ...options, idempotence: false });
const settingsIgnored: Sabotage = ({ transport, runtime }) => ({ transport, runtime: runtime! });

const withProviderIgnoringKeys: Sabotage = (options) => {
  vi.spyOn(Provider.prototype, 'charge').mockImplementation(function (this: Provider, payment) {
    return charge.call(this, payment, {});
  });
  return options;
};
const { charge } = Provider.prototype;

const withNewName: Sabotage = (options) => ({ ...options, transactionalId: crypto.randomUUID() }) as ProducerOptions;

const withNewIdempotencyKeys: Sabotage = (options) => {
  saboteur.exchange = (producer) =>
    ({
      stats: () => producer.stats(),
      close: (how) => producer.close(how),
      send: (record) => producer.send({ ...record, headers: { 'idempotency-key': String(++renamed) } }),
    }) as Producer;
  return options;
};
let renamed = 1_000;

/** For each chapter, something that breaks what it shows. */
const sabotages: readonly [what: string, sabotage: Sabotage][] = [
  ['a provider that ignores idempotency keys', withProviderIgnoringKeys],
  ['a producer that is idempotent although configured not to be', (options) => ({ ...options, idempotence: true })],
  ['a producer without numbers', withoutIdempotence],
  ['an application that gives a payment another key when it sends it again', withNewIdempotencyKeys],
  ['a producer without numbers', withoutIdempotence],
  ['a producer without numbers', withoutIdempotence],
  ['a producer without numbers', withoutIdempotence],
  [
    'a producer that takes six for five',
    (options) => ({ ...options, maxInFlight: Math.min(5, options.maxInFlight ?? 5) }),
  ],
  ['a producer that ignores its settings', settingsIgnored],
  ['a service that has another name each time it starts', withNewName],
  ['a producer without numbers', withoutIdempotence],
  ['producers without numbers', withoutIdempotence],
  ['a producer without numbers', withoutIdempotence],
];

describe.each(chapters.map(({ title }, index) => ({ title, index, number: index + 1 })))(
  'chapter $number, $title',
  ({ index }) => {
    it('holds what it claims, whatever the seed', async () => {
      // What happens in real time depends on no seed.
      const seeds = chapters[index]!.hasOwnClock ? [2026] : [1, 2026];
      for (const seed of seeds) expect(await failedChecks(asWritten(chapters[index]!, seed))).toEqual([]);
    });

    const [what, sabotage] = sabotages[index]!;
    it(`fails with ${what}`, async () => {
      saboteur.change = sabotage;
      expect(await failedChecks(playScene(chapters[index]!, 2026))).not.toEqual([]);
    });
  },
);

it('the producer’s story uses Kafka’s terms, and names no colour', async () => {
  const scripts = await Promise.all(chapters.slice(1, storyLength + 1).map((scene) => asWritten(scene, 2026)));
  const text = scripts
    .flat()
    .flatMap((item) => (item.type === 'picture' ? item.rows.map((row) => row.text) : 'text' in item ? item.text : []))
    .join('\n');
  for (const term of ['producer ID', 'sequence number', 'offset', 'producer state', 'leader', 'acknowledgement'])
    expect(text).toContain(term);
  expect(text).not.toMatch(/notebook|crown|♛|\byes\b|green/i);
});

it('the same seed shows the same, to the last offset', async () => {
  expect(await playScene(chaos, 1)).toEqual(await asWritten(chaos, 1));
  expect(await asWritten(chaos, 1)).not.toEqual(await asWritten(chaos, 2026));
});

it('the whole path gives somebody something to read for as long as its database needs to start', async () => {
  const script = await asWritten(wholePath, 2026);
  const items = script.slice(
    0,
    script.findIndex(({ type }) => type === 'event'),
  );
  expect(items.reduce((sumMs, item) => sumMs + readingTimeMs(item), 0)).toBeGreaterThan(8_000);
});

it('a service that freezes between two transactions is followed by epoch 4, and inside one by epoch 5', async () => {
  const script = await asWritten(transactions, 2026);
  const items = script.flatMap((item) => (item.type === 'event' ? [item.text] : []));
  expect(items).toEqual([
    'the service is started for the fourth time: producer ID 88, epoch 3. It bills order 1',
    'the new one has epoch 4, and bills order 2',
    'the old one wakes up, and wants to bill order 2 as well',
    'epoch 3 has written the invoice of order 2, and freezes',
    'Kafka aborts the open transaction, under epoch 4',
    'the new one has epoch 5, and bills order 2',
  ]);
});
