import { surroundings } from '@sendonce/foundation';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { pgliteStore } from '../postgres/index.ts';
import { usePGlite } from '../testkit/pglite.testkit.ts';

const db = usePGlite();

const at = { topic: 'payments', partition: 0 };
let namespaces = 0;
/** Every message has the same idempotency key. */
const messageOf = (offset: number, key: string, value = '1') => ({
  offset,
  key,
  value,
  headers: { 'idempotency-key': 'one' },
});

function setUp(comparesValues: boolean) {
  const warnings: string[] = [];
  const options = {
    store: pgliteStore({ db: db() }),
    namespace: `shared-keys-${namespaces++}`,
    logger: ({ code }: { code: string }) => void warnings.push(code),
    ...(!comparesValues && { fingerprint: ({ value }: { value?: unknown }) => String(value) }),
  };
  const dedup = createDeduplicator(options);
  onTestFinished(() => dedup.close());
  return { dedup, warnings };
}

const conflictOver = (what: string, ending: string) => ({
  status: 'conflict',
  error: {
    message: expect.stringMatching(new RegExp(`the same idempotency key but a different ${what} .*${ending}$`)),
  },
});
const plainAdvice = 'own idempotency key\\. Otherwise, if a deploy has added a field.*while old events repeat';
const advice = "own idempotency key\\. If these are separate events.*'record-key'\\].*dedup\\.tenant";

it.each([
  ['the same record key is a duplicate', true, 'a', '1', { status: 'duplicate' }, []],
  ['another payload is a conflict', true, 'a', '2', conflictOver('payload', plainAdvice), []],
  ['another record key and payload is a conflict, with advice', false, 'b', '2', conflictOver('payload', advice), []],
  [
    'another record key is skipped with a warning, given a fingerprint',
    false,
    'b',
    '1',
    { status: 'duplicate' },
    ['SENDONCE_KEY_SHARED'],
  ],
  [
    'another record key is a conflict',
    true,
    'b',
    '1',
    conflictOver('record key', `${advice}.*fingerprint: false }`),
    [],
  ],
])('an event with a known idempotency key and %s', async (_, refuses, key, value, outcome, codes) => {
  const { dedup, warnings } = setUp(refuses);
  await dedup.process(messageOf(0, 'a'), () => {}, at);
  expect(await dedup.process(messageOf(1, key, value), () => {}, at)).toMatchObject(outcome);
  expect(warnings).toEqual(codes);
});

it('under sendonce dev, a conflict shows its idempotency key', async () => {
  const showsValues = vi.spyOn(surroundings, 'showsValues').mockReturnValue(true);
  onTestFinished(() => showsValues.mockRestore());
  const outcomes = await setUp(true).dedup.processBatch([messageOf(0, 'a'), messageOf(1, 'b')], () => {}, { at });
  expect(outcomes[1]).toMatchObject({
    error: { message: expect.stringContaining('the same idempotency key "one" but') },
  });
});

it.each([
  ['ends before an event that conflicts by its record key', true, ['processed', 'duplicate']],
  ['includes an event that is skipped despite its record key', false, ['processed', 'duplicate', 'duplicate']],
])('a shared transaction %s', async (_, refuses, statuses) => {
  const { dedup } = setUp(refuses);
  const messages = [messageOf(0, 'a'), messageOf(1, 'a'), messageOf(2, 'b')];
  const outcomes = await dedup.shareTransaction!(messages, at, async ({ count, run }) => {
    for (let ran = 0; ran < count; ran++) await run(() => {});
  });
  expect(outcomes.map(({ status }) => status)).toEqual(statuses);
});
