import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import type { MessageContext } from '../model/handler.ts';
import { EitherSignal, extended, runnersContextOf } from './delivery-context.ts';

const group = { groupId: 'ledger' };
const baseOf = ({ signal }: AbortController) => ({ signal, attempt: 2, group }) as MessageContext;

test('a context that nobody asks for its signal creates none, and a spread keeps it', () => {
  let reads = 0;
  const lease = new AbortController();
  const claim = {
    fence: 7,
    attempt: 5,
    get signal() {
      reads++;
      return lease.signal;
    },
  };
  const base = baseOf(new AbortController());
  const context = extended(extended(base, claim, new EitherSignal(base, claim)), { more: true });
  expect([reads, context.group]).toEqual([0, group]);
  const copy = { ...context };
  expect(copy).toEqual({ signal: context.signal, attempt: 2, fence: 7, more: true });
  lease.abort('lost');
  expect([reads, copy.signal.reason]).toEqual([1, 'lost']);
});

test.each<[string, (context: MessageContext) => MessageContext]>([
  ['an object that inherits from it', (context) => Object.create(context)],
  ['a proxy', (context) => new Proxy(context, {})],
  ['a frozen context', (context) => Object.freeze(context)],
])('signal and group can be read through %s', (_, wrap) => {
  const base = baseOf(new AbortController());
  const wrapped = wrap(extended(base, {}));
  expect([wrapped.signal === base.signal, wrapped.group]).toEqual([true, group]);
});

test('a signal that is assigned to a derived context replaces only that one’s', () => {
  const [base, { signal }] = [baseOf(new AbortController()), new AbortController()];
  const context = extended(base, {});
  const derived = Object.assign(Object.create(context), { signal });
  expect([derived.signal === signal, context.signal === base.signal]).toEqual([true, true]);
});

test.each([0, 1])('the signal aborts with source %i, whether that aborts before or after it is read', (index) => {
  const sources = [new AbortController(), new AbortController()] as const;
  const [early, late] = [new EitherSignal(...sources), new EitherSignal(...sources)];
  expect(early.signal.aborted).toBe(false);
  sources[index]!.abort('reason');
  expect([early.signal.reason, late.signal.reason]).toEqual(['reason', 'reason']);
});

test('the partition’s signal keeps no listener of a handler that has ended, even if its signal is read only afterwards', () => {
  const partition = new AbortController();
  const [during, after] = [1, 2].map(() => new EitherSignal(partition, new AbortController()));
  expect(during!.signal.aborted).toBe(false);
  for (const either of [during!, after!]) either.end();
  expect(after!.signal.aborted).toBe(false);
  expect(getEventListeners(partition.signal, 'abort')).toEqual([]);
});

test('what the client’s runner adds to a context does not reach the next call, and it has no group', () => {
  const shared = baseOf(new AbortController());
  const context = Object.assign(runnersContextOf(shared), { publish: true });
  expect([context.group, 'publish' in runnersContextOf(shared)]).toEqual([undefined, false]);
});
