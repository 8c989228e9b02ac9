import { expect, it } from 'vitest';
import { Timeline } from './timeline.ts';

it('keeps the newest entries only, and their order', () => {
  const timeline = new Timeline();
  for (let number = 1; number <= 1_000; number += 1) timeline.record(`${number}`);
  expect(timeline.entries.length).toBeLessThanOrEqual(40);
  expect(timeline.entries.at(-1)).toEqual(['1000']);
});

it('an entry that keeps growing stays short, and keeps its beginning and its end', () => {
  const timeline = new Timeline();
  const entry = timeline.record('the beginning');
  for (let number = 0; number < 1_000; number += 1) entry.add(`part ${number}`);
  entry.add('the end');
  const [parts] = timeline.entries;
  expect(parts!.length).toBeLessThanOrEqual(9);
  expect([parts![0], parts!.at(-1)]).toEqual(['the beginning', 'the end']);
});

it('what happens again and again is shown once', () => {
  const timeline = new Timeline();
  const entry = timeline.record('4–5');
  for (let again = 0; again < 5; again += 1) {
    entry.add('no response');
    entry.add('sent again');
  }
  entry.add('acknowledged');
  expect(timeline.entries[0]).toEqual(['4–5', 'no response', 'sent again, and again', 'acknowledged']);
});
