import { setTimeout as sleep } from 'node:timers/promises';
import type { ClaimRequest, Lease, LeaseStore } from '../model/store.ts';
import type { ConformanceEnvironment } from './environment.ts';
import { expectEqual, expectStatus, expectStatuses, expectTrue } from './expect.ts';
import type { Case } from './fixture.ts';
import { messageOf } from './messages.ts';

/*
 * Known deduplication failures. Cases here and tests elsewhere cite them by number.
 *
 * R1: A claim without a deadline counted as abandoned (Powertools for TypeScript #5678, #5680)
 * R2: A slow handler deleted its successor's lock (Redis locks)
 * R3: Lock released before the result was stored (Redis locks)
 * R4: A lease as long as the retention blocked retries (Redis locks)
 * R5: A repeated key failed its whole insert (hookdeck/outpost #946)
 * R6: Batches deadlocked on key order (PerformanceMonitor #1801, openobserve #13487)
 * R7: One duplicate dropped its batch (Vector's Postgres sink)
 * R8: Evicted keys let duplicates through (Redis eviction policies)
 */

const testLeaseMs = 150;
const times = { leaseMs: testLeaseMs, retentionMs: 60_000 };

function leaseStore(environment: ConformanceEnvironment): LeaseStore {
  const store = environment.store();
  if (store.kind !== 'lease') throw new Error('a lease store was expected');
  return store;
}

function request(key: string): ClaimRequest {
  return {
    key: Buffer.from(key),
    fingerprint: null,
    source: { topic: null, partition: null, offset: null },
    note: null,
  };
}

interface NewLease extends Lease {
  readonly attempt: number;
}

/** Claims new keys in one call of the store, and returns their leases. */
async function claimNew<const Keys extends readonly string[]>(
  store: LeaseStore,
  namespace: string,
  keys: Keys,
  leaseMs = testLeaseMs,
): Promise<{ [Index in keyof Keys]: NewLease }> {
  const responses = await store.claim(namespace, keys.map(request), { ...times, leaseMs });
  return responses.map((response, index) => {
    if (response.state !== 'leased') throw new Error('a new key must get its lease');
    const { fence, handle, attempt } = response;
    return { key: Buffer.from(keys[index]!), fence, handle, attempt };
  }) as { [Index in keyof Keys]: NewLease };
}

/** Retries a claim until the current holder's lease has expired, and returns the new fence. The new lease outlasts any test case. */
async function takeOver(store: LeaseStore, namespace: string, key: string): Promise<number> {
  for (;;) {
    const [response] = await store.claim(namespace, [request(key)], { ...times, leaseMs: 60_000 });
    if (response?.state === 'leased') {
      expectEqual(response.takeover, true);
      return response.fence;
    }
    expectEqual(response?.state, 'held');
    await sleep(10);
  }
}

// See rule D4 (leases and fencing tokens).
/** The conformance cases for lease stores. */
export const leaseCases: readonly Case[] = [
  {
    name: 'a claim is held for its lease, not for its retention, and the fence grows with every claim',
    rule: 'D4, R1, R4',
    async run({ environment, name }) {
      const store = leaseStore(environment);
      const startMs = performance.now();
      const [first] = await claimNew(store, name, ['k']);
      expectEqual(first.attempt, 1);
      const [second] = await store.claim(name, [request('k')], times);
      if (second?.state !== 'held') throw new Error('a claim under a lease must be refused');
      expectTrue(second.remainingMs <= testLeaseMs, `${second.remainingMs} ms remain`);
      const fence = await takeOver(store, name, 'k');
      expectTrue(performance.now() - startMs >= testLeaseMs, 'taken over before the lease had ended');
      expectTrue(fence > first.fence, `fence ${fence} after ${first.fence}`);
      await store.release(name, [{ key: Buffer.from('k'), fence }]);
      const [third] = await store.claim(name, [request('k')], times);
      if (third?.state !== 'leased') throw new Error('a released key must be claimable');
      expectTrue(third.fence > fence, `fence ${third.fence} after ${fence}`);
      expectEqual(third.attempt, 3);
      expectEqual(third.takeover, false);
    },
  },
  {
    name: 'a holder that lost its lease can neither complete, nor renew, nor release its successor’s claim',
    rule: 'D4, R2, R3',
    async run({ environment, name }) {
      const store = leaseStore(environment);
      const [late] = await claimNew(store, name, ['k']);
      const fence = await takeOver(store, name, 'k');
      expectEqual(await store.renew(name, [late], testLeaseMs), [false]);
      expectEqual(await store.release(name, [late]), [false]);
      expectEqual(await store.complete(name, [{ ...late, result: null }], 60_000), [false]);
      const successor = { key: Buffer.from('k'), fence };
      expectEqual(await store.complete(name, [{ ...successor, result: '1' }], 60_000), [true]);
      expectEqual(await store.complete(name, [{ ...successor, result: '1' }], 60_000), [true]);
      expectEqual(await store.release(name, [successor]), [false]);
      const [response] = await store.claim(name, [request('k')], times);
      expectEqual(response?.state, 'done');
    },
  },
  {
    name: 'an expired lease that was not taken over can still be completed',
    rule: 'D4',
    async run({ environment, name }) {
      const store = leaseStore(environment);
      const [lease] = await claimNew(store, name, ['k'], 1);
      await sleep(5);
      expectEqual(await store.complete(name, [{ ...lease, result: null }], 60_000), [true]);
      const [response] = await store.claim(name, [request('k')], times);
      expectEqual(response?.state, 'done');
    },
  },
  {
    name: 'keys that were claimed in one call each have their own state',
    rule: 'D4, D7, R3',
    async run({ environment, name }) {
      const store = leaseStore(environment);
      const [a, b, c, d] = await claimNew(store, name, ['a', 'b', 'c', 'd'], 60_000);
      expectEqual(await store.complete(name, [{ ...c, result: null }], 60_000), [true]);
      expectEqual(await store.complete(name, [{ ...a, result: '"kept"' }], 60_000), [true]);
      expectEqual(await store.release(name, [b]), [true]);
      const seen = await store.claim(name, ['d', 'c', 'b', 'a'].map(request), times);
      expectEqual(
        seen.map(({ state }) => state),
        ['held', 'done', 'leased', 'done'],
      );
      expectEqual(
        seen.map((response) => (response.state === 'done' ? response.record.result : undefined)),
        [undefined, null, undefined, '"kept"'],
      );
      expectEqual(await store.renew(name, [d], 1), [true]);
      const fence = await takeOver(store, name, 'd');
      expectTrue(fence > d.fence, `fence ${fence} after ${d.fence}`);
      const late = [a, b, c, d].map((lease) => ({ ...lease, result: null }));
      expectEqual(await store.renew(name, [d], testLeaseMs), [false]);
      expectEqual(await store.complete(name, late, 60_000), [true, false, true, false]);
      expectEqual(await store.release(name, late), [false, false, false, false]);
    },
  },
  {
    name: 'a handler that runs longer than its lease keeps it',
    rule: 'D4, R2',
    async run({ consumer, effect, expectEffects, hold }) {
      // The lease is long enough to be renewed in time even if the test machine stalls briefly.
      const leaseMs = 8 * testLeaseMs;
      const finishSlow = await hold(consumer({ leaseMs }), 'k', async (_, context) => {
        await sleep(1.5 * leaseMs);
        await effect(_, context);
      });
      const second = consumer().process(messageOf('k'), effect);
      expectStatus(await finishSlow(), 'processed');
      expectStatus(await second, 'duplicate');
      await expectEffects(1);
    },
  },
  {
    name: 'a takeover aborts the handler’s signal, and its message fails as lease-lost',
    rule: 'D4',
    async run({ environment, name, consumer }) {
      const store = leaseStore(environment);
      const events: string[] = [];
      const dedup = consumer({
        leaseMs: testLeaseMs,
        hooks: { onLeaseLost: ({ keys }) => events.push(`lost ${keys}`) },
      });
      const outcome = await dedup.process(messageOf('k'), async (_, context) => {
        if (!('fence' in context)) throw new Error('a lease store was expected');
        // Simulate a holder that was paused for longer than its lease: shorten the lease to 1 ms, and let another claim take the key over.
        await store.renew(name, [{ key: Buffer.from('k'), fence: context.fence }], 1);
        await takeOver(store, name, 'k');
        await new Promise((resolve) => context.signal.addEventListener('abort', resolve, { once: true }));
      });
      expectEqual(expectStatus(outcome, 'failed').reason, 'lease-lost');
      expectEqual(events, ['lost k']);
    },
  },
  {
    name: "with isolate: 'message' the messages that are yet to be tried keep their leases when others are done or failed",
    rule: 'D4, R2',
    async run({ consumer }) {
      const lost: string[] = [];
      let onRenewed = (): void => {};
      const dedup = consumer({
        leaseMs: 8 * testLeaseMs,
        hooks: {
          onLeaseLost: ({ keys }) => lost.push(`lost ${keys}`),
          onStoreOperation: ({ operation }) => operation === 'renew' && onRenewed(),
        },
      });
      const outcomes = await dedup.processBatch(
        ['done', 'poison', 'slow', 'last'].map((key) => messageOf(key)),
        async (fresh, context) => {
          const [key] = fresh.map((message) => String(message.headers?.['idempotency-key']));
          if (fresh.length > 1 || key === 'poison') throw new Error('poison');
          if (key !== 'slow') return;
          if (!('signal' in context)) throw new Error('a lease store was expected');
          const { signal } = context;
          for (let renewals = 0; renewals < 2 && !signal.aborted; renewals++) {
            await new Promise<void>((resolve) => {
              onRenewed = resolve;
              signal.addEventListener('abort', () => resolve(), { once: true });
            });
          }
          expectEqual(signal.aborted, false);
        },
        { isolate: 'message' },
      );
      expectStatuses(outcomes, ['processed', 'failed', 'processed', 'processed']);
      expectEqual(lost, []);
    },
  },
  {
    name: "with isolate: 'message' nothing more is tried once a lease was lost, and what was not tried is claimable",
    rule: 'D4, D7',
    async run({ environment, name, consumer }) {
      const store = leaseStore(environment);
      const dedup = consumer({ leaseMs: testLeaseMs });
      const tried: number[] = [];
      const outcomes = await dedup.processBatch(
        ['a', 'b', 'c'].map((key) => messageOf(key)),
        async (fresh, context) => {
          tried.push(fresh.length);
          if (!('signal' in context)) throw new Error('a lease store was expected');
          if (fresh.length > 1) throw new Error('not together');
          const { signal } = context;
          // Block the event loop until the lease has expired. As in a paused process, the renewal timer then fires too late.
          const until = performance.now() + 2 * testLeaseMs;
          while (performance.now() < until);
          await takeOver(store, name, 'b');
          if (!signal.aborted)
            await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }));
        },
        { isolate: 'message' },
      );
      expectEqual(tried, [3, 1]);
      expectStatuses(outcomes.slice(1), ['failed', 'failed']);
      for (const outcome of outcomes.slice(1)) expectEqual(expectStatus(outcome, 'failed').reason, 'lease-lost');
      const [response] = await store.claim(name, [request('c')], times);
      expectEqual(response?.state, 'leased');
    },
  },
];
