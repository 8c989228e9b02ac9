import { expect, test } from 'vitest';
import type { Failure } from '../model/failure-policy.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { MovedRecord } from '../model/moved-record.ts';
import { movedRecords, type ReplayRoute, recordBack } from './dead-letter-record.ts';
import { destinationIn } from './earlier-positions.ts';

function read({ topic, headers }: Pick<MovedRecord, 'topic' | 'headers'>): ConsumerMessage {
  const pairs = headers.map(([name, value]) => [name, value === null ? null : Buffer.from(value)] as const);
  const get = (name: string) => pairs.findLast(([each]) => each === name)?.[1];
  const message = { topic, partition: 0, offset: 0n, timestamp: 1, key: null, value: null };
  return { ...message, headers: Object.assign(pairs, { get }) } as unknown as ConsumerMessage;
}

/** The forms of a dead letter, from the fullest to the shortest. */
function lettersOf(message: ConsumerMessage, code: string | undefined): ConsumerMessage[] {
  const failure: Failure = { message, error: { code }, attempt: 1, groupId: 'payouts', delays: [] };
  return movedRecords('dlq', failure, ['failed']).map(read);
}

function replayOf(letter: ConsumerMessage, omitsTimestamp = false): ConsumerMessage {
  const target = { topic: 'payouts', partitions: [] } as unknown as ReplayRoute['target'];
  const origin = { topic: 'payouts', partition: 0 };
  return read(recordBack(letter, { origin, originTopicId: undefined, target, group: null, omitsTimestamp }));
}

const event = read({ topic: 'payouts', headers: [] });
const replayed = replayOf(lettersOf(event, 'BUG')[0]!);
const firstCodeIn = ({ headers }: ConsumerMessage) => headers.get('sendonce-first-code')?.toString();

test('the first replay notes the code, and later ones keep it', () => {
  expect([replayed, replayOf(lettersOf(replayed, 'REFUSED')[0]!)].map(firstCodeIn)).toEqual(['BUG', 'BUG']);
  expect(firstCodeIn(replayOf(lettersOf(event, undefined)[0]!))).toBe('');
});

test('a replay near the size limit omits the header, and no later one notes another code as the first', () => {
  const short = replayOf(lettersOf(event, 'REFUSED')[0]!, true);
  const later = [replayOf(lettersOf(short, 'BUG')[0]!), replayOf(lettersOf(replayed, 'REFUSED')[0]!, true)];
  expect([short, ...later].map(firstCodeIn)).toEqual([undefined, undefined, undefined]);
});

test('a dead letter that has lost its code to a size limit is never compared by it', () => {
  const lacksCode = ({ headers }: ConsumerMessage) => headers.get('parked-error-code') === undefined;
  const [first, second] = [event, replayed].map((message) => lettersOf(message, 'BUG').filter(lacksCode));
  expect([...first!.map((letter) => replayOf(letter)), ...second!].map(firstCodeIn)).toEqual(Array(8).fill(undefined));
});

test('stored headers name their destination (format 5), and a reader’s dead letter keeps their later code (format 6)', () => {
  const stored = read({
    topic: 'payouts.dlq',
    headers: [
      ['parked-topic', 'payouts'],
      ['parked-partition', '0'],
      ['parked-offset', '7'],
      ['parked-timestamp', '1767225600000'],
      ['parked-group', 'payouts'],
      ['parked-attempts', '1'],
      ['parked-error', 'Refused.'],
      ['parked-error-code', 'REFUSED'],
      ['sendonce-first-code', 'BUG'],
      ['sendonce-positions', 'payouts:0:7,to=payouts.dlq'],
    ],
  });
  expect(destinationIn(stored)).toBe('payouts.dlq');
  expect(String(lettersOf(stored, 'OTHER')[0]!.headers.get('sendonce-later-code'))).toBe('payouts.dlq REFUSED');
});
