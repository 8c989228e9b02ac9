import { getEventListeners } from 'node:events';
import type { SignalSource } from '@sendonce/foundation';
import { expect, test } from 'vitest';
import type { MessageContext } from '../model/handler.ts';
import { HandlerRun } from './handler-run.ts';

const group = { groupId: 'ledger' };

function runOf({ signal }: AbortController, interrupter: SignalSource | null = null, options = {}) {
  const delivery = { partition: { signal }, context: { signal, attempt: 2, group } };
  return new HandlerRun(delivery as never, [], { options } as never, interrupter);
}

const contextOf = (run: HandlerRun, fields: object | null = {}) =>
  run.invoke((_, context) => context, null, fields) as MessageContext;

test('a context that nobody asks for its signal creates none, and a spread keeps it', () => {
  let reads = 0;
  const lease = new AbortController();
  const claim = {
    fence: 7,
    attempt: 5,
    group: 'of the claim',
    get signal() {
      reads++;
      return lease.signal;
    },
  };
  const context = contextOf(runOf(new AbortController(), claim), claim);
  expect([reads, context.group]).toEqual([0, group]);
  const copy = { ...context };
  expect(copy).toEqual({ signal: context.signal, attempt: 2, fence: 7 });
  lease.abort('lost');
  expect([reads, copy.signal.reason]).toEqual([1, 'lost']);
});

test.each<[string, (context: MessageContext) => MessageContext]>([
  ['an object that inherits from it', (context) => Object.create(context)],
  ['a proxy', (context) => new Proxy(context, {})],
  ['a frozen context', (context) => Object.freeze(context)],
])('signal and group can be read through %s', (_, wrap) => {
  const partition = new AbortController();
  const wrapped = wrap(contextOf(runOf(partition)));
  expect([wrapped.signal === partition.signal, wrapped.group]).toEqual([true, group]);
});

test('a signal that is assigned to a derived context replaces only that one’s', () => {
  const [partition, { signal }] = [new AbortController(), new AbortController()];
  const context = contextOf(runOf(partition));
  const derived = Object.assign(Object.create(context), { signal });
  expect([derived.signal === signal, context.signal === partition.signal]).toEqual([true, true]);
});

test.each([0, 1])('the signal aborts with source %i, whether that aborts before or after it is read', (index) => {
  const sources = [new AbortController(), new AbortController()] as const;
  const [early, late] = [runOf(...sources), runOf(...sources)];
  expect(early.signal.aborted).toBe(false);
  sources[index]!.abort('reason');
  expect([early.signal.reason, late.signal.reason]).toEqual(['reason', 'reason']);
});

test('the partition’s signal keeps no listener of a handler that has ended, even if its signal is read only afterwards', () => {
  const partition = new AbortController();
  const [during, after] = [1, 2].map(() => runOf(partition, new AbortController()));
  expect(during!.signal.aborted).toBe(false);
  for (const run of [during!, after!]) run.end();
  expect(after!.signal.aborted).toBe(false);
  expect(getEventListeners(partition.signal, 'abort')).toEqual([]);
});

test('what the client’s runner adds to a context does not reach the next call, and it has no group', () => {
  const runHandler = (_: unknown, __: unknown, context: object) => context;
  const run = runOf(new AbortController(), null, { runHandler });
  const context = Object.assign(contextOf(run, null), { publish: true });
  expect([context.group, 'publish' in contextOf(run, null)]).toEqual([undefined, false]);
});
