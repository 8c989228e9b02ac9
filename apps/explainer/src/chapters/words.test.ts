import { expect, it } from 'vitest';
import { FindNews } from '../film/find-news.ts';
import { play } from '../story/play.ts';
import { chapters } from './index.ts';

const sentences: string[] = [];
for (const { story, lines } of chapters.flatMap(({ scenes }) => scenes)) {
  sentences.push(...lines(new FindNews(await play(story))).map(({ say }) => say));
}

it.each([
  ['broker', 'stores the payment'],
  ['batch', 'leave together, as one'],
  ['place', 'in the list'],
  ['notebook', 'The green row is its'],
  ['epoch', 'is called an'],
  ['fencing', 'shuts it out'],
  ['key', 'a name: its'],
  ['ledger', 'which takes the money'],
  ['transaction', 'counts before all is stored'],
  ['producer', 'The part that sends'],
])('says what a “%s” is where the word first comes', (word, explanation) => {
  expect(sentences.find((say) => say.includes(word))).toContain(explanation);
});

it('calls a payment a payment, and needs no word from Kafka', () => {
  expect(sentences.filter((say) => /letter|kafka|offset|partition|idempoten/i.test(say))).toEqual([]);
});
