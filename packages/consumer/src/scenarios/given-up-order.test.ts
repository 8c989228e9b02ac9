/** After a crash, the deduplicator skips the finished events. An uncommitted dead letter before them would run again, and so come last. */
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { describe, expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const always = { api: 'offsetCommit', times: Number.POSITIVE_INFINITY } as const;

describe.each<[string, 'handle' | 'handleBatch', object]>([
  ['in order', 'handle', {}],
  ['with concurrency', 'handle', { concurrency: 4 }],
  ['with holdKeys', 'handle', { holdKeys: true }],
  ['in batches', 'handleBatch', {}],
])('H3: %s', (_, form, options) => {
  /** `old` fails until a deploy fixes it. `new` has the same record key. */
  function ledger() {
    const group = new SimulatedGroup(1);
    const store = memoryStore();
    const effects: string[] = [];
    const deploy = (isFixed: boolean, more: object = {}) =>
      group.consume({
        ...options,
        commitIntervalMs: 20_000,
        dedup: createDeduplicator({ store, namespace: 'ledger', logger: { warn() {} } }),
        onFailure: () => ({ outcome: 'dead-lettered' }),
        [form](given: ConsumerMessage | ConsumerMessage[]) {
          const values = [given].flat().map(({ value }) => String(value));
          if (!isFixed && values.includes('old')) throw new Error('declined');
          effects.push(...values);
        },
        ...more,
      } as never);
    const send = async (): Promise<void> => {
      for (const value of ['old', 'new'])
        await group.send([value], 0, { key: 'a', headers: { 'idempotency-key': value } });
    };
    return { group, effects, deploy, send };
  }

  test('a dead letter does not run after a later event of its record key, although its consumer crashes', async () => {
    const { group, effects, deploy, send } = ledger();
    await group.play(async () => {
      const crashing = await deploy(false);
      await group.pause(5_000);
      await send();
      await group.until(() => effects.length > 0);
      const outage = group.cluster.faults.loseRequest(always);
      await crashing.close({ timeoutMs: 0 });
      outage.cancel();
      await deploy(true);
      await group.pause(120_000);
    });
    expect([effects, group.committed()]).toEqual([['new'], 2]);
  });

  test('the later event waits for as long as commits are refused, and a close does not', async () => {
    const { group, effects, deploy, send } = ledger();
    await group.play(async () => {
      const first = await deploy(false);
      await group.pause(5_000);
      const outage = group.cluster.faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, always);
      await send();
      await group.pause(20_000);
      await first.close();
      await deploy(false);
      await group.pause(60_000);
      expect([effects, group.warnings.join()]).toEqual([[], expect.stringContaining('COORDINATOR_LOAD_IN_PROGRESS')]);
      outage.cancel();
      await group.pause(10_000);
      expect(effects).toEqual(['new']);
    });
  });

  test('without a deduplicator nothing waits, since a crash repeats both events in order', async () => {
    const { group, effects, deploy, send } = ledger();
    await group.play(async () => {
      await deploy(false, { dedup: undefined });
      await group.pause(5_000);
      const outage = group.cluster.faults.loseRequest(always);
      await send();
      await group.pause(1_000);
      expect(effects).toEqual(['new']);
      outage.cancel();
    });
  });
});
