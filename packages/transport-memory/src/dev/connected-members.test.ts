import { copyFileSync } from 'node:fs';
import { platformRuntime } from '@sendonce/foundation';
import {
  consumerGroupHeartbeat,
  heartbeat,
  joinGroup,
  listGroups,
  protocolErrorCodes,
  syncGroup,
} from '@sendonce/kafka-protocol';
import { until } from '@sendonce/test-services/until';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RawClient } from '../wire/raw-client.testkit.ts';
import { newJournalPath, Run } from './dev-broker.testkit.ts';

const groupId = 'billing';
const { NONE, UNKNOWN_MEMBER_ID } = protocolErrorCodes;

/** Sends a member's heartbeat, and returns the error code. */
type Beat = (client: RawClient) => Promise<number>;

async function joinClassic(client: RawClient): Promise<Beat> {
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
  const join = { groupId, sessionTimeoutMs: 45_000, rebalanceTimeoutMs: 300_000, protocolType: 'test', protocols };
  const { memberId } = await client.request(joinGroup, 5, { ...join, memberId: '' });
  const { generationId } = await client.request(joinGroup, 5, { ...join, memberId });
  const member = { groupId, memberId, generationId };
  await client.request(syncGroup, 3, { ...member, assignments: [] });
  return async (through) => (await through.request(heartbeat, 3, member)).errorCode;
}

async function joinConsumer(client: RawClient): Promise<Beat> {
  const member = { groupId, memberId: crypto.randomUUID() };
  const join = { memberEpoch: 0, rebalanceTimeoutMs: 300_000, subscribedTopicNames: ['orders'], topicPartitions: [] };
  const { memberEpoch, assignment } = await client.request(consumerGroupHeartbeat, 1, { ...member, ...join });
  expect(assignment?.topicPartitions).toHaveLength(1);
  return async (through) => (await through.request(consumerGroupHeartbeat, 1, { ...member, memberEpoch })).errorCode;
}

function connect({ broker }: Run): RawClient {
  const client = new RawClient(broker.brokers);
  onTestFinished(() => client[Symbol.dispose]());
  return client;
}

const isEmpty = async ({ raw }: Run): Promise<boolean> =>
  (await raw.request(listGroups, 4, { statesFilter: [] })).groups[0]?.groupState === 'Empty';

describe.each([
  ['classic', joinClassic],
  ['consumer', joinConsumer],
])('on the development broker, a member of the %s protocol', (_, join) => {
  it('leaves its group when its connection closes, so that its successor does not wait', async () => {
    await using run = await Run.start(newJournalPath());
    await run.create('orders');
    const client = connect(run);
    const beat = await join(client);
    client.socket.resetAndDestroy();
    await until(() => isEmpty(run));
    expect(await (await join(connect(run)))(run.raw)).toBe(NONE);
    expect(await beat(run.raw)).toBe(UNKNOWN_MEMBER_ID);
  });

  it('stays while one of its connections is open, however long it is silent', async () => {
    let aheadMs = 0;
    const runtime = { ...platformRuntime, monotonicMs: () => performance.now() + aheadMs };
    await using run = await Run.start(newJournalPath(), { runtime });
    await run.create('orders');
    const [first, second] = [connect(run), connect(run)];
    const beat = await join(first);
    await beat(second);
    first.socket.end();
    await first.closed;
    aheadMs = 3_600_000;
    expect(await isEmpty(run)).toBe(false);
    expect(await beat(second)).toBe(NONE);
  });

  it('is gone after a restart of the broker', async () => {
    const [file, copy] = [newJournalPath(), newJournalPath()];
    await using first = await Run.start(file);
    await first.create('orders');
    await join(first.raw);
    copyFileSync(file, copy);
    await using second = await Run.start(copy);
    expect(await isEmpty(second)).toBe(true);
    expect(await (await join(second.raw))(second.raw)).toBe(NONE);
  });
});
