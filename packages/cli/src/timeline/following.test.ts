import { expect, test } from 'vitest';
import { Following, type Reading } from './following.ts';

/** Each event is `OFFSET STATE`. */
function reading(events: readonly string[], more: Partial<Reading> = {}): Reading {
  const eventOf = ([offset, state]: string[]) => ({
    ...{ state: 'in-kafka', time: null, position: { topic: 'orders', partition: 0, offset } },
    groups: [{ group: 'billing', state, code: null }],
  });
  return {
    events: events.map((each) => eventOf(each.split(' '))) as never,
    hasMore: true,
    unknown: [],
    ...more,
  };
}

function start() {
  const following = new Following(2);
  return (latest: Reading, nowMs = 0): string[] => {
    const { events, unknown, mayHaveGap } = following.newsOf(latest, nowMs);
    const printed = events.map(({ position, groups }) => `${position!.offset} ${groups[0]!.state}`);
    return [...unknown.map(({ subject }) => subject), ...(mayHaveGap ? ['gap'] : []), ...printed];
  };
}

test('an event is printed when it is new or changed, and a gap only if no listed event is known', () => {
  const next = start();
  expect(next(reading(['1 handled', '2 waiting']))).toEqual(['1 handled', '2 waiting']);
  expect(next(reading(['1 handled', '2 waiting']))).toEqual([]);
  expect(next(reading(['2 handled', '3 handled']))).toEqual(['2 handled', '3 handled']);
  expect(next(reading(['7 handled', '8 handled']))).toEqual(['gap', '7 handled', '8 handled']);
});

test('an outage is reported once, and nothing is printed again after it', () => {
  const next = start();
  const down = (subject: string) => ({ unknown: [{ subject, reason: 'refused' }] });
  next(reading(['1 handled', '2 handled']));
  expect(next(reading([], down('Kafka')))).toEqual(['Kafka']);
  expect(next(reading([], down('Kafka')), 1_000)).toEqual([]);
  expect(next(reading(['1 unknown', '2 unknown'], down('Postgres')), 2_000)).toEqual(['Postgres']);
  expect(next(reading(['1 handled', '2 handled']), 3_000)).toEqual([]);
  expect(next(reading([], down('Kafka')), 600_000)).toEqual(['Kafka']);
});
