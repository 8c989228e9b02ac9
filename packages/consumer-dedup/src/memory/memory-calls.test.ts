import { expect, it } from 'vitest';
import { noLog, revised, withRows } from '../model/call-logs.ts';
import type { LeasedAnswer } from '../model/store.ts';
import { memoryStore } from './memory-store.ts';

it('the memory store spaces a provider’s turns by its clock, takes none beyond the horizon, and pauses', async () => {
  let nowMs = 0;
  const { callLogs } = memoryStore({ clock: () => nowMs });
  const take = (fields = {}) =>
    callLogs!.takePermit({ provider: 'bank', intervalMs: 100, pauseMs: 0, horizonMs: 150, ...fields });
  expect([await take(), await take(), await take(), await take()]).toEqual([0, 100, 200, 200]);
  expect(await take({ provider: 'mail' })).toBe(0);
  nowMs = 1_000;
  await take({ intervalMs: 0, pauseMs: 120 });
  expect([await take(), await take()]).toEqual([120, 220]);
});

it('old keys with unsettled calls do not keep the memory store from removing expired ones', async () => {
  let nowMs = 0;
  const store = memoryStore({ clock: () => nowMs, maxKeys: 20 });
  const source = { topic: 'orders', partition: 0, offset: 0n };
  const events = Array.from({ length: 100 }, (_, id) => ({ namespace: 'n', key: Buffer.from(String(id)) }));
  for (const [index, event] of events.entries()) {
    const request = { key: event.key, fingerprint: null, note: null, source };
    const [lease] = await store.claim('n', [request], { leaseMs: 1, retentionMs: 1 });
    const to = revised(withRows(noLog, [{ name: 'pay', result: '1' }], 0), { fence: (lease as LeasedAnswer).fence });
    if (index < 10) await store.callLogs!.replace({ event, from: noLog, to });
    nowMs += 10;
  }
  expect((await store.callLogs!.read(events[0]!)).rows).toHaveLength(1);
});
