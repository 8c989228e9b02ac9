import { describe, expect, it } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { memoryStore } from '../memory/memory-store.ts';
import type { ClaimsForgottenEvent } from '../model/hooks.ts';
import type { LeaseStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';
import { latch } from '../testing/latch.ts';
import { messageOf } from '../testing/messages.ts';

/** A store that several deduplicators share, and that can lose everything. */
function forgetful() {
  let current = memoryStore();
  const store: LeaseStore = {
    kind: 'lease',
    name: 'forgetful',
    open: () => current.open(),
    claim: (...args) => current.claim(...args),
    renew: (...args) => current.renew(...args),
    complete: (...args) => current.complete(...args),
    release: (...args) => current.release(...args),
  };
  let lives = 1;
  const forget = async (): Promise<void> => {
    current = memoryStore();
    // Redis's fences keep growing by its clock, also when it has lost everything.
    const source = { topic: null, partition: null, offset: null };
    const others = Array.from({ length: 10 * lives++ }, (_, index) => ({
      key: Buffer.from(`other-${index}`),
      fingerprint: null,
      source,
      note: null,
    }));
    await current.claim('others', others, { leaseMs: 1_000, retentionMs: 1_000 });
  };
  const forgotten: ClaimsForgottenEvent[] = [];
  const logged: string[] = [];
  const consumer = (options: Partial<DeduplicatorOptions<LeaseStore>> = {}) =>
    createDeduplicator({
      store,
      namespace: 'n',
      hooks: { onClaimsForgotten: (event) => forgotten.push(event) },
      logger: { warn: (line) => logged.push(line) },
      ...options,
    });
  return { store, consumer, forget, forgotten, logged };
}

describe('D4: when the store loses a claim while the handler runs', () => {
  it('if no other consumer has claimed the event, the deduplicator marks it as done, warns and calls onClaimsForgotten', async () => {
    const { consumer, forget, forgotten, logged } = forgetful();
    const messages = ['a', 'b'].map((key) => messageOf(key));
    const outcomes = await consumer({ keepResult: true }).processBatch(messages, async () => {
      await forget();
      return ['result of a', 'result of b'];
    });
    expect(outcomes).toMatchObject([{ status: 'processed', result: 'result of a' }, { status: 'processed' }]);
    expect(forgotten.map(({ keys }) => keys.map(String))).toEqual([['a', 'b']]);
    expect(logged).toEqual([expect.stringMatching(/the store lost 2 claims/)]);
    const again = await consumer().process(messages[1]!, () => undefined);
    expect(again).toMatchObject({ status: 'duplicate', first: { result: 'result of b' } });
  });

  it('if another consumer has claimed the event since, process() fails with an error that says whether that consumer has finished', async () => {
    const { consumer, forget, forgotten } = forgetful();
    const [inOther, leaveOther] = [latch(), latch()];
    let other: Promise<unknown> = Promise.resolve();
    const late = await consumer().process(messageOf('a'), async () => {
      await forget();
      other = consumer().process(messageOf('a'), async () => {
        inOther.open();
        await leaveOther.opened;
      });
      await inOther.opened;
    });
    expect(late).toMatchObject({ status: 'failed', reason: 'lease-lost' });
    expect(String((late as { error: unknown }).error)).toMatch(/another consumer is processing the key/);
    leaveOther.open();
    await other;
    const later = await consumer().process(messageOf('b'), async () => {
      await forget();
      await consumer().process(messageOf('b'), () => undefined);
    });
    expect(String((later as { error: unknown }).error)).toMatch(/another consumer has processed the key/);
    expect(forgotten).toEqual([]);
  });
});

it('D4: when consumer A’s lease expires, and consumer B takes the claim over but fails, A still marks the event as done', async () => {
  const { store, consumer, forgotten } = forgetful();
  const outcome = await consumer({ scope: 'namespace' }).process(messageOf('a'), async (_, { fence }) => {
    const key = Buffer.from('a');
    await store.renew('n', [{ key, fence }], 0);
    const failed = await consumer({ scope: 'namespace' }).process(messageOf('a'), () =>
      Promise.reject(new Error('no')),
    );
    expect(failed.status).toBe('failed');
  });
  expect(outcome.status).toBe('processed');
  expect(forgotten).toEqual([]);
  const again = await consumer({ scope: 'namespace' }).process(messageOf('a'), () => undefined);
  expect(again.status).toBe('duplicate');
});

it("D6: when the claim is lost while the handler runs and the store is unreachable, process() reports a store failure with commit: 'unknown'", async () => {
  const { store, consumer, forget } = forgetful();
  const outcome = await consumer().process(messageOf('a'), async () => {
    await forget();
    store.claim = () => Promise.reject(new Error('away'));
  });
  expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { commit: 'unknown' } });
});
