import { expect, it } from 'vitest';
import { dueOf } from './delay.ts';

const epoch = Date.UTC(2030, 0, 31, 9);
const centuryMs = 100 * 365 * 86_400_000;

it.each([
  [{ at: epoch }, { epoch }],
  [{ at: '2030-01-31T09:00:00.000000Z' }, { epoch }],
  [{ at: '2030-01-31T14:30+05:30' }, { epoch }],
  [{ at: 0 }, { epoch: 0 }],
  [{ delayMs: -5 }, { delay: 0 }],
  [{ delayMs: centuryMs }, { delay: centuryMs }],
])('reads %j', (when, due) => {
  expect(dueOf({ topic: 't', value: '', ...when })).toEqual(due);
});

it.each([
  [{ at: epoch / 1000 }, 'multiply seconds'],
  [{ at: new Date(epoch / 1000) }, 'multiply seconds'],
  [{ at: new Date(0) }, 'the years'],
  [{ at: epoch * 1000 }, 'the years'],
  [{ at: '2030-01-31T09:00:00' }, 'with a zone'],
  [{ at: '2030-01-31' }, 'with a zone'],
  [{ at: '2030-02-30T09:00:00Z' }, 'ISO 8601'],
  [{ delayMs: epoch }, 'a timestamp as at'],
  [{ delayMs: epoch / 1000 - epoch }, '0 or more'],
])('refuses %j', (when, advice) => {
  expect(() => dueOf({ topic: 't', value: '', ...when })).toThrow(advice);
});
