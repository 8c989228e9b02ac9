import { expect, it } from 'vitest';
import { EventFinder } from '../film/event-finder.ts';
import { play } from '../story/play.ts';
import { chapters } from './index.ts';

const sentences: string[] = [];
for (const { story, lines } of chapters.flatMap(({ scenes }) => scenes)) {
  sentences.push(...lines(new EventFinder(await play(story))).map(({ say }) => say));
}

it.each([
  ['broker', 'stores the payment'],
  ['batch', 'leave together, as one'],
  ['position', 'in the log'],
  ['producer state', 'remembers who sent what'],
  ['producer id', 'tells services apart'],
  ['offset', 'a position in the log'],
  ['leader', 'followers that copy its log'],
  ['sequence number', 'spots the duplicate'],
  ['epoch', 'is called an'],
  ['fencing', 'shuts it out'],
  ['key', 'which never changes'],
  ['ledger', 'which takes the money'],
  ['transaction', 'counts before all is stored'],
  ['producer(?! id| state)', 'The part that sends'],
])('says what a “%s” is where the word first comes', (word, explanation) => {
  expect(sentences.find((say) => say.match(word))).toContain(explanation);
});

it('uses Kafka’s terms, and no images in their place', () => {
  const images = /notebook|crown|pencil|green row|\brepl(y|ies)\b|(?<!sequence )\bnumbers?\b/i;
  expect(sentences.filter((say) => images.test(say))).toEqual([]);
});

it('calls a payment a payment, and needs no other word from Kafka', () => {
  expect(sentences.filter((say) => /letter|kafka|partition|idempoten/i.test(say))).toEqual([]);
});
