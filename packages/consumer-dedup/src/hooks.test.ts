import { AsyncLocalStorage } from 'node:async_hooks';
import { describe, expect, it } from 'vitest';
import { createDeduplicator } from './deduplicator.ts';
import { memoryStore } from './memory/memory-store.ts';
import type { DedupHooks, MessageWatch, OutcomeEvent } from './model/hooks.ts';

const message = (key: string, value = 'v', offset = 0) => ({
  topic: 'payments',
  partition: 1,
  offset,
  value,
  headers: { 'idempotency-key': key },
});

function deduplicatorWith(hooks: DedupHooks) {
  return createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks });
}

describe('the deduplicator’s hooks', () => {
  it('onMessage is called in the caller’s async context, and may return a run() wrapper that gives the handler another context', async () => {
    const storage = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    const dedup = deduplicatorWith({
      onMessage: (_message, source) => {
        seen.push(storage.getStore(), source.partition);
        return { run: (work) => storage.run('span', work) };
      },
    });
    await storage.run('caller', () => dedup.process(message('a'), async () => seen.push(storage.getStore())));
    expect(seen).toEqual(['caller', 1, 'span']);
  });

  it('when onMessage returns an onOutcome callback, the deduplicator calls that callback once, before the global onOutcome hook', async () => {
    const order: string[] = [];
    const dedup = deduplicatorWith({
      onMessage: () => ({ onOutcome: ({ status }) => order.push(`watch ${status}`) }),
      onOutcome: ({ status }) => order.push(`hook ${status}`),
    });
    await dedup.process(message('a'), async () => {});
    order.push('caller');
    await dedup.process(message('a'), async () => {});
    expect(order).toEqual(['watch processed', 'hook processed', 'caller', 'watch duplicate', 'hook duplicate']);
  });

  it('for a duplicate or conflict, onOutcome receives the offset at which the idempotency key was first processed', async () => {
    const events: OutcomeEvent[] = [];
    const dedup = deduplicatorWith({ onOutcome: (event) => events.push(event) });
    await dedup.process(message('a', 'v', 7), async () => {});
    await dedup.process(message('a', 'v', 8), async () => {});
    await dedup.process(message('a', 'other', 9), async () => {});
    expect(events.map(({ status, first }) => [status, first?.source.offset])).toEqual([
      ['processed', undefined],
      ['duplicate', 7n],
      ['conflict', 7n],
    ]);
  });

  it('when onMessage returns { onOutcome, run }, processBatch() calls onOutcome for each event, but does not wrap the handler in run()', async () => {
    const reported: [string, string][] = [];
    let runs = 0;
    const dedup = deduplicatorWith({
      onMessage: ({ value }) => ({
        run: () => runs++,
        onOutcome: ({ status }) => reported.push([String(value), status]),
      }),
    });
    await dedup.processBatch([message('a', '1'), message('b', '2'), message('a', '1')], async () => {});
    expect(reported).toEqual([
      ['1', 'processed'],
      ['2', 'processed'],
      ['1', 'duplicate'],
    ]);
    expect(runs).toBe(0);
  });

  it.for<[string, unknown, string | null]>([
    ['printable ASCII', 'x'.repeat(256), 'x'.repeat(256)],
    ['too long', 'x'.repeat(257), null],
    ['empty', '', null],
    ['not a string', 17, null],
    ['not ASCII', 'é', null],
    ['more than one line', 'a\n', null],
  ])(
    'the deduplicator stores a `note` returned by onMessage only if the note is 1 to 256 printable ASCII characters (this note: %s)',
    async ([, note, kept]) => {
      const dedup = deduplicatorWith({ onMessage: () => ({ note }) as MessageWatch });
      await dedup.process(message('a'), async () => {});
      expect(await dedup.process(message('a'), async () => {})).toMatchObject({ first: { note: kept } });
    },
  );

  it('onMessage is called even for an event whose offset is invalid', async () => {
    const reported: OutcomeEvent[] = [];
    const dedup = deduplicatorWith({ onMessage: () => ({ onOutcome: (event) => reported.push(event) }) });
    await dedup.process({ topic: 'payments', offset: 'not a number', value: null }, async () => {});
    expect(reported).toMatchObject([{ status: 'failed', reason: 'config', source: { topic: null } }]);
  });

  const boom = (): never => {
    throw new Error('boom');
  };
  it.for<[string, NonNullable<DedupHooks['onMessage']>]>([
    ['throws', boom],
    ['is async and rejects', (async () => boom()) as never],
    ['returns a run function that throws before calling the handler', () => ({ run: boom })],
    [
      'returns a run function that throws after calling the handler',
      () => ({
        run: (work) => {
          work();
          boom();
        },
      }),
    ],
    [
      'returns a run function that calls the handler twice',
      () => ({
        run: (work) => {
          work();
          work();
        },
      }),
    ],
    ['returns a run function that never calls the handler', () => ({ run: () => {} })],
    ['returns a run function that rejects', (() => ({ run: async () => boom() })) as () => MessageWatch],
    [
      'returns a note getter that throws',
      () => ({
        get note() {
          return boom();
        },
      }),
    ],
    ['returns an onOutcome callback that throws', () => ({ onOutcome: boom })],
  ])('the handler runs exactly once even when onMessage %s', async ([, onMessage]) => {
    let handled = 0;
    const dedup = deduplicatorWith({ onMessage });
    const outcome = await dedup.process(message('a'), async () => {
      handled++;
      return 'done';
    });
    expect(outcome).toMatchObject({ status: 'processed', result: 'done' });
    expect(handled).toBe(1);
  });
});
