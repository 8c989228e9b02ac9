import { expect, test } from 'vitest';
import { ClusterView } from './cluster-view.ts';

const orders = { topic: 'orders', partition: 0 };

type Ids = { clusterId?: string; topicId?: string };

function viewOf() {
  let response = {};
  const view = new ClusterView({ metadata: async () => response } as never, ['orders']);
  const learn = async (leader: number, leaderEpoch: number, ids: Ids = { topicId: 'first' }) => {
    const { clusterId = 'east', topicId } = ids;
    const partitions = [{ partition: 0, errorCode: 0, leader, leaderEpoch }];
    response = { clusterId, brokers: [], topics: [{ topic: 'orders', errorCode: 0, partitions, topicId }] };
    await view.refresh();
    return view.leaderOf(orders);
  };
  return { view, learn };
}

test('metadata with a lower leader epoch does not bring back a former leader', async () => {
  const { learn } = viewOf();
  expect([await learn(2, 5), await learn(1, 4), await learn(3, 6)]).toEqual([2, 2, 3]);
});

test.each([
  ['a recreated topic', { topicId: 'first' }, 0, { topicId: 'second' }],
  ['another cluster', { topicId: 'first' }, 0, { topicId: 'first', clusterId: 'west' }],
  ['a topic without an ID, which may have been recreated', {}, 0, {}],
  ['a broker that reports no epochs', { topicId: 'first' }, -1, { topicId: 'first' }],
])('the leader is accepted although its epoch is lower, for %s', async (_, before, epoch, after) => {
  const { learn } = viewOf();
  await learn(2, 5, before);
  expect(await learn(1, epoch, after)).toBe(1);
});

test('a lower epoch is accepted once if the known leader keeps failing', async () => {
  const { view, learn } = viewOf();
  await learn(2, 5);
  view.noteFailures(orders, 3);
  expect(await learn(1, 4)).toBe(2);
  view.noteFailures(orders, 10);
  expect([await learn(1, 4), await learn(3, 3)]).toEqual([1, 1]);
});

test('a recreation is noticed after the deleted topic has stopped matching a pattern', async () => {
  const { view, learn } = viewOf();
  await learn(2, 5);
  view.watch(['orders']);
  view.subscribe([], []);
  await learn(1, 0, { topicId: 'second' });
  expect(view.incarnationOf('orders')).toMatchObject({ topicId: 'second', recreatedCount: 1 });
});
