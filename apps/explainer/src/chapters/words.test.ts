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
  ['position', 'in the list'],
  ['notebook', 'The green row is its'],
  ['epoch', 'is called an'],
  ['fencing', 'shuts it out'],
  ['key', 'a name: its'],
  ['ledger', 'which takes the money'],
  ['transaction', 'counts before all is stored'],
  ['producer(?! id)', 'The part that sends'],
])('says what a “%s” is where the word first comes', (word, explanation) => {
  expect(sentences.find((say) => say.match(word))).toContain(explanation);
});

it.each([
  ['producer id', 'gives each service a name'],
  ['sequence number', '0–3'],
  ['offset', 'a position in the list'],
])('introduces Kafka’s term “%s” once, with its meaning', (term, meaning) => {
  expect(sentences.filter((say) => say.includes(term))).toEqual([expect.stringContaining(meaning)]);
});

it('calls a payment a payment, and needs no other word from Kafka', () => {
  expect(sentences.filter((say) => /letter|kafka|partition|idempoten/i.test(say))).toEqual([]);
});
