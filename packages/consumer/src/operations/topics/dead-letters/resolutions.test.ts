import { expect, test } from 'vitest';
import { MessageHeaders } from '../../../model/message.ts';
import { Resolutions, resolutionsTopicOf } from './resolutions.ts';

/** As they are stored: every later release must read these. */
const values = [
  '{"type":"progress","groupId":"dlq.return","nonce":0.5,"partitions":[{"partition":0,"committed":4,"openFrom":1,"passed":[[0,1]]}],"topicId":"A"}',
  '{"type":"discarded","atMs":20,"partition":0,"letters":[[2,10,null]],"topicId":"A"}',
  '{"type":"replayed","atMs":30,"partition":0,"letters":[[3,10,{"topic":"orders","partition":1,"offset":7,"group":"billing"}]],"topicId":"A"}',
  '{"type":"replayed","atMs":40,"partition":0,"letters":[[5,12,{"topic":"orders","partition":1,"offset":9,"group":"biling","topicId":"O","hadNoOffset":true}]],"topicId":"A"}',
  '{"type":"replayed","atMs":50,"partition":0,"letters":[[5,12,{"topic":"orders","partition":1,"offset":11,"group":"billing","topicId":"O"}]],"topicId":"A"}',
  '{"type":"of a later release"}',
];

function read(topicId: string, timestamp: number, committed: number) {
  const resolutions = new Resolutions('dlq', topicId, 'dlq.return');
  for (const value of values.map((text) => Buffer.from(text)))
    resolutions.read({
      topic: '',
      partition: 0,
      offset: 0n,
      timestamp,
      key: value,
      value,
      headers: new MessageHeaders(),
    });
  resolutions.update([{ topic: 'dlq', partition: 0, from: 0, to: 6 }], new Map([[0, committed]]));
  return [0, 1, 2, 3, 4, 5].map((offset) => resolutions.of({ partition: 0, offset, timestamp }));
}

test('stored resolutions count for their own topic and record, beside what an earlier release has passed', () => {
  const unknown = { action: 'unknown', atMs: null, to: null };
  const discarded = { action: 'discarded', atMs: 20, to: null };
  const replayed = { action: 'replayed', atMs: 30, to: { topic: 'orders', partition: 1, offset: 7, group: 'billing' } };
  expect(read('A', 10, 5)).toEqual([unknown, null, discarded, replayed, unknown, null]);
  expect(read('A', 11, 0)).toEqual([unknown, ...Array(5).fill(null)]);
  expect(read('A', 12, 0)[5]).toMatchObject({ atMs: 50, to: { offset: 11, group: 'billing' } });
  expect(read('B', 10, 0)).toEqual(Array(6).fill(null));
});

test('topics with the longest names have their own resolutions topics', () => {
  const [one, other] = ['a', 'b'].map((end) => resolutionsTopicOf(end.padStart(249, 'x')));
  expect([one!.length, one === other]).toEqual([249, false]);
});
