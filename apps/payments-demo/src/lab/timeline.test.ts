import { expect, it } from 'vitest';
import { Timeline } from './timeline.ts';

it('keeps the newest stories only, and their order', () => {
  const timeline = new Timeline();
  for (let number = 1; number <= 1_000; number += 1) timeline.tell(`${number}`);
  expect(timeline.stories.length).toBeLessThanOrEqual(40);
  expect(timeline.stories.at(-1)).toEqual(['1000']);
});

it('a story that keeps growing stays short, and keeps its beginning and its end', () => {
  const timeline = new Timeline();
  const story = timeline.tell('the beginning');
  for (let number = 0; number < 1_000; number += 1) story.add(`part ${number}`);
  story.add('the end');
  const [parts] = timeline.stories;
  expect(parts!.length).toBeLessThanOrEqual(9);
  expect([parts![0], parts!.at(-1)]).toEqual(['the beginning', 'the end']);
});

it('what happens again and again is shown once', () => {
  const timeline = new Timeline();
  const story = timeline.tell('4–5');
  for (let again = 0; again < 5; again += 1) {
    story.add('no answer');
    story.add('sent again');
  }
  story.add('acknowledged');
  expect(timeline.stories[0]).toEqual(['4–5', 'no answer', 'sent again, and again', 'acknowledged']);
});
