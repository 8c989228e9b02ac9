import { expect, test } from 'vitest';
import type { RecordedCall } from '../model/sightings.ts';
import type { FoundEvent } from './events.ts';
import type { Outcome } from './outcome.ts';
import { remarksOf, timingsOf } from './story.ts';

const position = { topic: 'orders', partition: 0, offset: '7' };
const eventAt = (ms: number | null, more: Partial<FoundEvent> = {}): FoundEvent => ({
  ...{ state: 'in-kafka', time: ms === null ? null : new Date(ms).toISOString(), topic: 'orders', type: 'paid' },
  ...{ key: null, businessKey: null, row: null, position, replayOf: null, groups: [], ...more },
});

test('a step is timed from the event before it, and a scheduled event from now', () => {
  const scheduled = { state: 'scheduled' } as const;
  const events = [eventAt(null), eventAt(0), eventAt(40), eventAt(1_000, scheduled), eventAt(90_040)];
  expect(timingsOf([...events, eventAt(700_000, scheduled)], 100_000)).toEqual([
    ...[null, null, '40ms later'],
    ...['overdue by 1m 39s', '1m 30s later', 'due in 10m'],
  ]);
});

const charge = (outcome: RecordedCall['outcome']): RecordedCall[] => [
  { name: 'charge', outcome, time: '', isUnsettled: false, providerKey: '', storedKey: null },
];

test.for<[Partial<Outcome>, string[]]>([
  [{ state: 'handled' }, []],
  [{ state: 'waiting' }, ['warn: waits in group billing.']],
  [{ state: 'waiting', heldAt: { ...position, offset: '6' } }, ['warn: waits in group billing.']],
  [{ state: 'waiting', blockedAt: position }, ['bad: is stuck in group billing.']],
  [{ state: 'unknown' }, ['warn: may or may not have been handled in group billing.']],
  [{ state: 'discarded', calls: charge('failed') }, ['plain: failed in group billing, and was given up.']],
  [
    { state: 'discarded', calls: charge('succeeded') },
    ['warn: failed in group billing, and was given up. Its call "charge" has had an effect.'],
  ],
])('the summary of an event that is %j', ([given, expected]) => {
  const unset = { time: null, position: null, attempts: null, code: null, reason: null };
  const groups: Outcome[] = [{ group: 'billing', state: 'handled', ...unset, ...given }];
  expect(remarksOf([eventAt(0, { groups })], 0).map(({ tone, text }) => `${tone}: ${text}`)).toEqual(expected);
});
