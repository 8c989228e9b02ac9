import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { FetchSession, type FetchTarget, isIncremental } from './fetch-session.ts';

const owners = [0, 1].map(() => [0, 1, 2, 3].map((partition) => ({ name: `payments-${partition}` })));
const rarely = fc.nat(9).map((value) => Number(value === 0));
const target = fc.record({
  partition: fc.nat(3),
  fetchOffset: rarely,
  leaderEpoch: rarely,
  assignment: rarely,
  id: rarely,
});
const step = fc.record({
  wanted: fc.uniqueArray(target, { minLength: 1, selector: ({ partition }) => partition }),
  outcome: fc.constantFrom('fine', 'fine', 'fine', 'fine', 'request lost', 'response lost', 'evicted', 'no session'),
});
const keyOf = ({ topicId, partition }: FetchTarget) => `${topicId} ${partition}`;
const textOf = (each: FetchTarget) => `${keyOf(each)} ${each.fetchOffset} ${each.leaderEpoch}`;

test('after any changes and failures, the broker’s session has exactly the wanted partitions', async () => {
  const property = fc.property(fc.array(step, { maxLength: 30, size: 'max' }), (steps) => {
    const session = new FetchSession();
    const broker = { id: 0, epoch: -1, partitions: new Map<string, FetchTarget>() };
    for (const { wanted, outcome } of steps) {
      const targets = wanted.map(({ assignment, id, ...rest }) => ({
        ...rest,
        owner: owners[assignment]![rest.partition]!,
        topic: 'payments',
        topicId: `id-${id}`,
        maxBytes: 1,
      }));
      const request = session.next(targets, true);
      if (outcome === 'request lost') session.failed();
      else if (outcome === 'evicted') session.responded({ errorCode: 70, sessionId: 0 });
      else {
        if (isIncremental(request))
          expect([request.sessionId, request.sessionEpoch]).toEqual([broker.id, broker.epoch]);
        else Object.assign(broker, { id: broker.id + 1, epoch: 0, partitions: new Map() });
        broker.epoch++;
        for (const each of request.sent) broker.partitions.set(keyOf(each), each);
        for (const each of request.forgotten) broker.partitions.delete(keyOf(each));
        expect([...broker.partitions.values()].map(textOf).sort()).toEqual(targets.map(textOf).sort());
        if (outcome === 'no session') broker.epoch = -1;
        if (outcome === 'response lost') session.failed();
        else session.responded({ errorCode: 0, sessionId: outcome === 'no session' ? 0 : broker.id });
      }
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

test('a partition that was reassigned, or a change of the topic’s naming, starts a new session', () => {
  const first = {
    owner: owners[0]![0]!,
    topic: 'payments',
    topicId: 'id',
    partition: 0,
    fetchOffset: 0,
    leaderEpoch: 0,
    maxBytes: 1,
  };
  const epochAfter = (next: FetchTarget, usesTopicIds: boolean): number => {
    const session = new FetchSession();
    session.next([first], true);
    session.responded({ errorCode: 0, sessionId: 7 });
    return session.next([next], usesTopicIds).sessionEpoch;
  };
  expect([
    epochAfter(first, true),
    epochAfter(first, false),
    epochAfter({ ...first, owner: owners[1]![0]! }, true),
  ]).toEqual([1, 0, 0]);
});
