import { deleteGroups, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { type ConsumerMessage, replayDeadLetters, retryForever } from '../../../index.ts';
import { recordsIn } from '../../../testkit/dead-letters.testkit.ts';
import { Ledger, only } from '../../../testkit/replayed-ledger.testkit.ts';
import { resolutionsTopicOf } from './resolutions.ts';

const dayMs = 24 * 3_600_000;

class RenamedLedger extends Ledger {
  /** Leaves these values as dead letters of the stopped group `ledger`, and fixes their cause. */
  async fail(...values: string[]): Promise<void> {
    const consumer = await this.start();
    await this.publish(...values);
    await consumer.close();
    this.failing.clear();
  }

  /** Runs a group until it has read the topic, and returns the replays that it has handled. */
  async read(groupId: string): Promise<string[]> {
    const replays: string[] = [];
    const handle = ({ value, headers }: ConsumerMessage): void => {
      if (headers.get('returned-times')) replays.push(String(value));
    };
    await using _consumer = await this.start({ groupId, handle });
    const { cluster } = this;
    await this.until(
      () => cluster.committedOffset(groupId, 'payments', 0) === cluster.partition('payments', 0).logEndOffset,
    );
    return replays;
  }

  async deleteGroup(groupId: string): Promise<void> {
    const transport = this.cluster.transport();
    await transport.connect();
    for (const { brokerId } of (await transport.metadata(['payments'])).brokers)
      await transport.request(
        brokerId,
        deleteGroups,
        { groupsNames: [groupId] },
        { timeoutMs: 60_000, connection: 'admin' },
      );
    await transport.close();
    expect(this.cluster.committedOffset(groupId, 'payments', 0)).toBeNull();
  }

  async replayedFor(forGroup: string | undefined): Promise<number> {
    return (await this.replay({ forGroup, accept: ['unread', 'twice'] })).returned;
  }
}

function scenario(name: string, play: (ledger: RenamedLedger) => Promise<void>): void {
  test(`H3: ${name}`, async () => {
    const ledger = new RenamedLedger();
    await ledger.play(() => play(ledger));
  });
}

scenario(
  'a replay for a renamed group is repeated once for its successor, and not what the group has read',
  async (ledger) => {
    await ledger.fail('a1!', 'b1!', 'b2!', 'c1!', 'd1!');
    await ledger.replay({ select: only('a1!') });
    expect(await ledger.read('ledger')).toEqual(['a1!']);
    await ledger.replay({ select: only('b1!', 'b2!', 'd1!') });
    expect(await ledger.replayedFor('ledger-2')).toBe(4);
    expect(ledger.risks).toEqual([
      expect.stringContaining('"ledger" has not read the earlier replay of 3 dead letters'),
      expect.stringContaining('"ledger-2" has no member'),
    ]);
    for (const forGroup of ['ledger-2', undefined]) expect(await ledger.replayedFor(forGroup)).toBe(0);
    expect(await ledger.read('ledger-2')).toEqual(['b1!', 'b2!', 'c1!', 'd1!']);
    expect(await ledger.replayedFor('ledger-3')).toBe(0);
  },
);

scenario('a replay for a misspelt group is repaired in parts, which survive compaction', async (ledger) => {
  await ledger.fail('a1!', 'b1!');
  await ledger.replayedFor('ledgr');
  await expect(ledger.replay({ forGroup: 'ledger' })).rejects.toThrow('add --accept twice,');
  expect(await ledger.replay({ forGroup: 'ledger', accept: ['twice'], select: only('a1!') })).toMatchObject({
    returned: 1,
  });
  ledger.cluster.partition(resolutionsTopicOf('dlq'), 0).compact();
  expect([await ledger.replayedFor('ledgr'), await ledger.replayedFor('ledger')]).toEqual([0, 1]);
  expect(await ledger.read('ledger')).toEqual(['a1!', 'b1!']);
});

scenario('two repairs at once repeat each replay once', async (ledger) => {
  const { cluster, runtime } = ledger;
  await ledger.fail('a1!', 'b1!');
  await ledger.replayedFor('ledgr');
  const repair = async (transactionalId: string) => {
    await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId });
    const options = { transport: cluster.transport(), producer, runtime, logger: () => {} };
    return await replayDeadLetters({ ...options, topic: 'dlq', forGroup: 'ledger', accept: ['twice'] });
  };
  await Promise.all([repair('one'), repair('other')]);
  expect(await ledger.read('ledger')).toEqual(['a1!', 'b1!']);
});

scenario('a replay is not repeated while its group runs, however far behind that is', async (ledger) => {
  await ledger.fail('a1!');
  (await ledger.start()).pause([{ topic: 'payments', partition: 0 }]);
  await ledger.pause(10_000);
  expect([await ledger.replayedFor(undefined), await ledger.replayedFor('mail')]).toEqual([1, 0]);
  expect(ledger.committed()).toBe(1);
});

scenario('a replay that was read beyond a held key is not repeated', async (ledger) => {
  await ledger.fail('a1!');
  ledger.failing.add('b1!');
  await ledger.send(['b1!'], 0, { key: 'b' });
  await ledger.replay();
  const consumer = await ledger.start({ holdKeys: true, onFailure: retryForever });
  await ledger.pause(10_000);
  await consumer.close();
  expect([ledger.committed(), await ledger.replayedFor('ledger-2')]).toEqual([1, 0]);
});

scenario('a replay that was read is not repeated after the offsets of its group are gone', async (ledger) => {
  await ledger.fail('a1!', 'b1!');
  await ledger.replay({ select: only('a1!') });
  await ledger.read('ledger');
  await ledger.deleteGroup('ledger');
  expect(await ledger.replayedFor('ledger-2')).toBe(1);
  expect(await ledger.read('ledger-2')).toEqual(['b1!']);
  ledger.runtime.moveWallClock(8 * dayMs);
  await ledger.deleteGroup('ledger-2');
  expect(await ledger.replayedFor('ledger-3')).toBe(0);
});

scenario('the offsets of a recreated topic do not show that a replay is unread', async (ledger) => {
  await ledger.fail('a1', 'b1', 'c1!');
  await ledger.replay();
  await ledger.read('ledger');
  ledger.cluster.deleteTopic('payments');
  ledger.cluster.createTopic('payments');
  await ledger.fail('d1');
  expect([ledger.committed(), await ledger.replayedFor('ledger-2')]).toEqual([1, 0]);
});

scenario('a replay is not repeated if its group cannot be described', async (ledger) => {
  await ledger.fail('a1!');
  await ledger.replay();
  ledger.cluster.faults.injectError(protocolErrorCodes.GROUP_AUTHORIZATION_FAILED, { api: 'describeGroups', times: 9 });
  expect([await ledger.replayedFor('ledger-2'), (await recordsIn(ledger)).length]).toEqual([0, 2]);
});
