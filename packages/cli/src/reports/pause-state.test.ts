import { expect, test } from 'vitest';
import type { Group } from '../kafka/groups.ts';
import type { PauseRequests } from '../kafka/pauses.ts';
import { pauseStateOf, requestsAfter } from './pause-state.ts';

const topics = ['orders', 'refunds', 'billing.retry-1'];
const none: PauseRequests = new Map();

/** `marks` has the time of each topic's mark, which is below 35 to be one digit of the stored form. */
function groupOf(marks: Record<string, number> = {}, own = topics): Group {
  const partitions = own.map((topic) => `${topic}-0`);
  return {
    ...{ id: 'billing', members: 1, topics: own, blockages: new Map() },
    memberList: [{ memberId: 'm', clientId: 'shop', host: '/10.0.0.1', topics: own, partitions }],
    commits: new Map(partitions.map((name) => [name, 0n])),
    metadata: new Map(
      Object.entries(marks).map(([topic, atMs]) => [
        `${topic}-0`,
        `sendonce zzextzz0z3z2z${atMs.toString(35)}z${Number(/retry|later/.test(topic))}`,
      ]),
    ),
  };
}

const pausedIn = (group: Group, requests: PauseRequests) =>
  pauseStateOf(group, requests).paused.map(({ topic }) => topic);
const after = (group: Group, requests: PauseRequests, isPaused: boolean, topic: string | null = null, nowMs = 10) =>
  requestsAfter(group, requests, { topic, isPaused, nowMs });

test('a group’s pause covers a topic that a deploy adds, until one topic is resumed', () => {
  const paused = after(groupOf(), none, true);
  const grown = groupOf({}, [...topics, 'invoices']);
  expect(pausedIn(grown, paused)).toEqual([...topics, 'invoices']);
  expect(pausedIn(grown, after(grown, paused, false, 'orders'))).toEqual(['refunds', 'billing.retry-1', 'invoices']);
});

test('a resume ends a pause even if its operator’s clock is behind', () => {
  const group = groupOf({ orders: 20, 'billing.retry-1': 20 });
  expect(pausedIn(group, after(group, after(groupOf(), none, true, 'orders', 20), false, 'orders', 5))).toEqual([]);
});

test('after the requests have expired, resuming one topic leaves the other and the retries paused', () => {
  const group = groupOf({ orders: 5, refunds: 6, 'billing.retry-1': 6 });
  expect(pausedIn(group, none)).toEqual(topics);
  expect(pausedIn(group, after(group, none, false, 'refunds'))).toEqual(['orders', 'billing.retry-1']);
});

test('a retry topic with a name of its own resumes with the last paused topic', () => {
  const own = ['orders', 'later'];
  const group = groupOf({ orders: 10, later: 10 }, own);
  expect(pausedIn(group, after(group, after(groupOf({}, own), none, true), false, 'orders'))).toEqual([]);
});

test('a member is unconfirmed while its marks disagree with the requests', () => {
  const paused = after(groupOf(), none, true, 'orders');
  const marked = groupOf({ orders: 10, 'billing.retry-1': 10 });
  const partitions = ['orders-0', 'billing.retry-1-0'];
  expect(pauseStateOf(groupOf(), paused).unconfirmed).toMatchObject([{ clientId: 'shop', partitions, mayRun: true }]);
  expect(pauseStateOf(marked, paused).unconfirmed).toEqual([]);
  expect(pauseStateOf(marked, after(marked, paused, false)).unconfirmed).toMatchObject([{ partitions, mayRun: false }]);
  expect(pauseStateOf({ ...groupOf(), memberList: undefined }, paused).unattributed).toEqual(partitions);
});
