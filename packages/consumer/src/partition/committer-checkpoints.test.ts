import { expect, test } from 'vitest';
import { type StubPartition, setUp } from '../testkit/stub-committer.testkit.ts';
import { decodeMetadata } from './commit-metadata.ts';
import type { ConcurrentProgress } from './commit-state.ts';
import type { Reading } from './reading.ts';

function useStore({ commits }: StubPartition, store: () => Promise<void>): void {
  commits.useCheckpoint({ store, interrupt: () => {} });
}

const failing = (): Promise<void> => Promise.reject(new Error('connection refused'));

test('H2: Kafka gets an offset only after the database, and not the progress made in between', async () => {
  const { first, broker, errors, start, advance, pause } = setUp();
  useStore(first, () => pause(100));
  const action = start();
  await advance(50);
  expect(broker.commits).toEqual([]);
  first.handling.handledTo = 6;
  await advance(100);
  expect([await action, broker.commits.toSorted(), errors.size]).toEqual(['none', ['0:5', '1:5'], 0]);
  expect(first.commits.isDirty).toBe(true);
});

test.each([
  ['fails', failing],
  ['gets no response', () => new Promise<void>(() => {})],
])('H2: a partition whose checkpoint %s is left out of the commit until one succeeds', async (_, store) => {
  const { first, broker, errors, commit } = setUp();
  useStore(first, store);
  expect([await commit(), broker.commits, errors.get('committing')]).toEqual(['refused', ['1:5'], 10_000]);
  useStore(first, async () => {});
  expect([await commit(), broker.commits, errors.size]).toEqual(['none', ['1:5', '0:5'], 0]);
});

test('no request is sent if every checkpoint fails', async () => {
  const { first, broker, commit } = setUp();
  useStore(first, failing);
  expect([await commit([first]), broker.startedAtMs]).toEqual(['refused', []]);
});

test('H2: a partition that is lost while its checkpoint is stored is not committed', async () => {
  const { first, broker, commit } = setUp();
  useStore(first, async () => {
    first.state = 'gone';
  });
  expect([await commit([first]), broker.startedAtMs]).toEqual(['none', []]);
});

test('with concurrency, the database and the commit metadata both get the offset of the handled records', async () => {
  const { first, broker, commit } = setUp();
  const reading = { id: 'a_1', storedTo: 0, created: null, movedBack: null } as Reading;
  const database: number[] = [];
  first.commits.beginReading(reading);
  first.commits.concurrent = {
    count() {
      reading.storedTo = first.handling.handledTo;
    },
    async store() {
      database.push(reading.storedTo);
    },
  } as ConcurrentProgress;
  await commit([first]);
  const committed = decodeMetadata(broker.stored.get(0)!.committedMetadata).reading;
  expect([database, committed]).toMatchObject([[5], { id: 'a_1', storedTo: 5 }]);
});

test('H2: commits that wait behind a running one go one at a time, so that none overtakes another', async () => {
  const { first, second, broker, start, advance } = setUp();
  useStore(first, async () => {});
  for (const partition of [first, first, second]) void start([partition]);
  await advance(5);
  first.handling.handledTo = 6;
  await advance(100);
  expect([broker.startedAtMs, broker.commits]).toEqual([
    [0, 10, 20],
    ['0:5', '0:6', '1:5'],
  ]);
});
