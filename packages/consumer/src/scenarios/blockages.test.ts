import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { offsetFetch } from '@sendonce/kafka-protocol';
import { lookUpCoordinator } from '@sendonce/kafka-protocol/transport';
import { expect, test } from 'vitest';
import { decodeMetadata } from '../partition/commit-metadata.ts';
import { blockageIn, withBlockage } from '../partition/metadata/blockage.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** What the group's commit says after three checks. */
async function reportedBy(group: SimulatedGroup) {
  await group.pause(16_000);
  const [transport, options] = [group.cluster.transport(), { timeoutMs: 1_000, connection: 'test' }];
  await transport.connect();
  const { nodeId } = await lookUpCoordinator(transport, { key: 'ledger', keyType: 0 }, options);
  const request = { groupId: 'ledger', topics: null };
  const { body } = await transport.request(nodeId, offsetFetch, request, { ...options, versions: { min: 2, max: 7 } });
  await transport.close();
  return blockageIn(body.topics[0]!.partitions[0]!.metadata);
}

test.each([
  ['ECONNREFUSED', new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })],
  ['RangeError', Object.assign(new RangeError('card 4111'), { code: 'card 4111; declined' })],
  [null, 'card 4111'],
])('H1: a blocked partition is committed with the code %s until it advances', async (code, error) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    let isFixed = false;
    await group.send(numbers(3));
    await group.consume({ handle: ({ offset }) => (offset === 1n && !isFixed ? Promise.reject(error) : undefined) });
    expect(await reportedBy(group)).toMatchObject({ cause: 'error', code, offset: 1 });
    isFixed = true;
    await group.until(() => group.committed() === 3);
    expect(await reportedBy(group)).toBeNull();
  });
});

test('H1: a pause is committed once records wait, and not passed on to the next owner', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({ handle: () => {} });
    await consumer.ready();
    consumer.pause();
    expect(await reportedBy(group)).toBeNull();
    await group.send(['0']);
    await group.pause(10_000);
    expect(await reportedBy(group)).toMatchObject({ cause: 'paused', code: null, offset: 0 });
    await consumer.close();
    expect(await reportedBy(group)).toBeNull();
  });
});

test.each(['', 'sendonce reading a_1 stored 4', 'sendonce reading a_1 stored 4; sendonce partitions 3'])(
  'a blockage hides nothing of the metadata "%s"',
  (metadata) => {
    const blockage = { cause: 'dedup-store', code: null, offset: 4, sinceMs: 1 };
    const both = withBlockage(metadata, blockage);
    expect([decodeMetadata(both), blockageIn(both)]).toEqual([decodeMetadata(metadata), blockage]);
  },
);

test('each rewind over handled messages is logged once', async () => {
  const group = new SimulatedGroup(1);
  const lines: string[] = [];
  await group.play(async () => {
    await using dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', onMissingKey: 'use-position' });
    await group.send(numbers(5));
    const consumer = await group.consume({
      dedup,
      handle: () => {},
      logger: ({ message }) => void lines.push(message),
    });
    await group.until(() => group.committed() === 5);
    for (const to of [1n, 3n]) {
      await consumer.seek({ topic: 'payments', partition: 0, to });
      await group.pause(70_000);
    }
  });
  expect(lines.flatMap((line) => /from offset (\d) that were already handled/.exec(line)?.[1] ?? [])).toEqual([
    '1',
    '3',
  ]);
});

test.each([
  [1, {}, false],
  [2, {}, true],
  [201, { holdKeys: true }, true],
])('if %i events wait for a provider with %o, health() names maxWaitMs: %s', async (count, options, isNamed) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    for (let key = 0; key < count; key++) await group.send(['hook'], 0, { key: String(key) });
    const consumer = await group.consume({
      ...options,
      handle: () => Promise.reject(Object.assign(new Error('Down.'), { code: 'CALL_WAITING' })),
    });
    await group.pause(20_000);
    const { reason, blocked } = consumer.health();
    expect(blocked.map((each) => each.reason)).toEqual([reason]);
    expect(reason!.includes('maxWaitMs: 0')).toBe(isNamed);
  });
});
