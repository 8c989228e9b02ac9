import { expect, vi } from 'vitest';
import type { ClaimRequest, LeasedAnswer, LeaseStore } from '../src/model/store.ts';
import { uniqueName } from '../src/testing/messages.ts';

export const longLease = { leaseMs: 600_000, retentionMs: 3_600_000 };

export const requests = (keys: readonly string[]): ClaimRequest[] =>
  keys.map((key) => ({
    key: Buffer.from(key),
    fingerprint: null,
    source: { topic: null, partition: null, offset: null },
    note: null,
  }));

/** Checks that `holder` keeps and completes its lease on `keys`, although a claim of `waiter` takes two leases to reach Redis. */
export async function expectLeaseToSurviveLateClaim(
  holder: LeaseStore,
  waiter: LeaseStore,
  keys: readonly string[],
): Promise<void> {
  const namespace = uniqueName('late');
  const claim = (store: LeaseStore) => store.claim(namespace, requests(keys), longLease);
  const leased = (await claim(holder)) as LeasedAnswer[];
  const leases = leased.map((lease, index) => ({ ...lease, key: Buffer.from(keys[index]!), result: null }));
  const held = keys.map(() => ({ state: 'held' }));
  expect(await claim(waiter)).toMatchObject(held);

  // A late claim differs from a prompt one only in the time that it carries.
  const sentMs = performance.now() - 2 * longLease.leaseMs;
  const clock = vi.spyOn(performance, 'now').mockReturnValue(sentMs);
  const late = await claim(waiter).finally(() => clock.mockRestore());
  expect(late).toEqual(keys.map(() => ({ state: 'held', remainingMs: longLease.leaseMs })));

  expect(await claim(waiter)).toMatchObject(held);
  expect(await holder.renew(namespace, leases, longLease.leaseMs)).toEqual(keys.map(() => true));
  expect(await holder.complete(namespace, leases, longLease.retentionMs)).toEqual(keys.map(() => true));
  expect(await claim(waiter)).toMatchObject(keys.map(() => ({ state: 'done' })));
}
