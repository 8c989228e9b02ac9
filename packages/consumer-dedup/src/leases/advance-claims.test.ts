import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { LeaseStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';
import { hold } from '../testing/fixture.ts';
import { messageOf } from '../testing/messages.ts';

const leaseMs = 60_000;
const [a, b] = [messageOf('a'), messageOf('b', { offset: 1n })];
const at = { topic: 'payments', partition: 0 };
const beforeB = { ...at, next: b };
const nothing = (): void => {};

/** A deduplicator whose store takes claims in advance, records its requests, and fails each request in `failing` once. */
function setUp(options: Partial<DeduplicatorOptions<LeaseStore>> = {}) {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const clock = { nowMs: 0 };
  const keys = memoryStore({ clock: () => clock.nowMs });
  const requests: string[] = [];
  const failing = new Set<string>();
  const send = async <T>(what: string, { key }: { key: Buffer }, request: () => Promise<T>): Promise<T> => {
    const name = `${what} ${String(key).at(-1)}`;
    requests.push(name);
    if (failing.delete(name)) throw new Error('connection reset');
    return request();
  };
  const store: LeaseStore = {
    kind: 'lease',
    name: 'test',
    open: () => keys.open(),
    claim: (...args) => send('claim', args[1][0]!, () => keys.claim(...args)),
    renew: (...args) => keys.renew(...args),
    complete: (...args) => send('mark', args[1][0]!, () => keys.complete(...args)),
    release: (...args) => keys.release(...args),
    releaseUnused: (namespace, lease) => send('unused', lease, async () => void keys.release(namespace, [lease])),
    replaceNote: (_, lease) => send('note', lease, async () => {}),
  };
  // With this `storeTimeoutMs`, a failed request to mark an event as done is not retried within the call.
  const common = { namespace: 'n', leaseMs, storeTimeoutMs: 100 };
  const dedup = createDeduplicator({ ...common, store, ...options });
  return { dedup, rival: createDeduplicator({ ...common, store: keys }), requests, failing, clock };
}

describe('claiming the next event’s idempotency key in advance', () => {
  it('when the next event arrives, the deduplicator uses the advance claim instead of claiming again', async () => {
    const { dedup, requests } = setUp();
    await dedup.process(a, nothing, beforeB);
    expect(await dedup.process(b, nothing, at)).toMatchObject({ status: 'processed', attempt: 1 });
    await vi.runAllTimersAsync();
    expect(requests).toEqual(['claim a', 'mark a', 'claim b', 'mark b']);
  });

  it('the deduplicator releases the advance claim after 50 ms if the next event has not arrived', async () => {
    const { dedup, requests } = setUp();
    await dedup.process(a, nothing, beforeB);
    await vi.advanceTimersByTimeAsync(50);
    expect(requests.at(-1)).toBe('unused b');
  });

  it('the deduplicator releases the advance claim at once if the current event cannot be marked as done', async () => {
    const { dedup, requests, failing } = setUp();
    failing.add('mark a');
    expect(await dedup.process(a, nothing, beforeB)).toMatchObject({ status: 'failed', reason: 'store' });
    await vi.advanceTimersByTimeAsync(0);
    expect(requests.at(-1)).toBe('unused b');
  });

  it.each([
    ['payload', { ...b, value: 'other' }],
    ['offset', { ...b, offset: 9n }],
    ['record key', { ...b, key: 'other' }],
  ])(
    'D2: the deduplicator releases the advance claim and claims again if the next event arrives with an unexpected %s',
    async (_, message) => {
      const { dedup, requests } = setUp();
      await dedup.process(a, nothing, beforeB);
      expect(await dedup.process(message, nothing, at)).toMatchObject({ status: 'processed' });
      expect(requests.slice(3)).toEqual(['unused b', 'claim b', 'mark b']);
    },
  );

  it('D4: the deduplicator releases the advance claim and claims again if half of leaseMs has passed before the next event arrives', async () => {
    const { dedup, requests } = setUp();
    await dedup.process(a, nothing, beforeB);
    vi.spyOn(performance, 'now').mockReturnValue(performance.now() + leaseMs / 2);
    await dedup.process(b, nothing, at);
    expect(requests.slice(3)).toEqual(['unused b', 'claim b', 'mark b']);
  });

  it.each(['claim b', 'note b'])(
    'the deduplicator processes the next event even if a store request for that event fails once (failing request: "%s")',
    async (request) => {
      const { dedup, failing } = setUp({ hooks: { onMessage: () => ({ note: 'trace' }) } });
      failing.add(request);
      await dedup.process(a, nothing, beforeB);
      expect(await dedup.process(b, nothing, at)).toMatchObject({ status: 'processed' });
      expect(failing.size).toBe(0);
    },
  );

  it('onLeaseTakeover is called when an advance claim takes over another consumer’s expired lease, even if the next event never arrives', async () => {
    const onLeaseTakeover = vi.fn();
    const { dedup, rival, clock } = setUp({ hooks: { onLeaseTakeover } });
    const finish = await hold(rival, 'b');
    clock.nowMs += 2 * leaseMs;
    await dedup.process(a, nothing, beforeB);
    await dedup.close();
    expect(onLeaseTakeover).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ attempt: 2 }));
    await finish();
  });

  it.each([
    ['both events have the same idempotency key', {}, { ...at, next: { ...a, offset: 1n } }],
    ['legacyKeys is true', { legacyKeys: true }, beforeB],
    ['the caller’s isNextDue() returns false', {}, { ...beforeB, isNextDue: () => false }],
    ['the caller passes null as the next event', {}, { ...at, next: null as never }],
  ])('the deduplicator makes no advance claim when %s', async (_, options, where) => {
    const { dedup, requests } = setUp(options);
    expect(await dedup.process(a, nothing, where)).toMatchObject({ status: 'processed' });
    expect(requests.at(-1)).toBe('mark a');
    expect(requests).not.toContain('claim b');
  });
});
