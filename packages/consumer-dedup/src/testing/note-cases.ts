import type { DedupHooks } from '../model/hooks.ts';
import type { Outcome } from '../model/outcome.ts';
import { expectEqual, expectStatus, expectStatuses } from './expect.ts';
import type { Case } from './fixture.ts';
import { messageOf } from './messages.ts';

/** A note of the maximum length, with characters that a store's quoting or escaping could corrupt. */
const awkward = `00-"quoted"-'; \\x00 {tag} %s $1 ~`.padEnd(256, '.');

/** Returns deduplicator options whose `onMessage` hook gives each message the note that `note` returns. */
const noting = (note: () => string): { hooks: DedupHooks } => ({ hooks: { onMessage: () => ({ note: note() }) } });

function noteOf(outcome: Outcome): string | null {
  return expectStatus(outcome, 'duplicate').first.note;
}

/** The conformance cases for notes, the text that an `onMessage` hook stores with a claim. */
export const noteCases: readonly Case[] = [
  {
    name: 'a duplicate is shown the note of the run that processed its key, not of one that failed, nor its own',
    rule: 'D2, D7',
    async run({ consumer }) {
      const notes = ['of the failed run', awkward, 'of the duplicate', 'of another duplicate'];
      const dedup = consumer(noting(() => notes.shift()!));
      const failed = await dedup.process(messageOf('p1'), () => Promise.reject(new Error('no')));
      expectStatus(failed, 'failed');
      expectStatus(await dedup.process(messageOf('p1'), () => undefined), 'processed');
      expectEqual(noteOf(await dedup.process(messageOf('p1'), () => undefined)), awkward);
      expectEqual(noteOf(await dedup.process(messageOf('p1'), () => undefined)), awkward);
    },
  },
  {
    name: 'each key of a batch keeps the note of its first message, and its result beside it',
    rule: 'D5',
    async run({ consumer }) {
      let count = 0;
      const dedup = consumer({ ...noting(() => `note ${count++}`), keepResult: true });
      const results = (fresh: readonly unknown[]): string[] => fresh.map((_, index) => `result ${index}`);
      const outcomes = await dedup.processBatch([messageOf('b'), messageOf('a'), messageOf('b')], results);
      expectStatuses(outcomes, ['processed', 'processed', 'duplicate']);
      expectEqual(noteOf(outcomes[2]!), 'note 0');
      const again = await dedup.processBatch([messageOf('a'), messageOf('b')], results);
      expectEqual(again.map(noteOf), ['note 1', 'note 0']);
      expectEqual(expectStatus(again[1]!, 'duplicate').first.result, 'result 0');
    },
  },
  {
    name: 'without a hook that notes something, nothing is kept',
    rule: 'D2',
    async run({ consumer }) {
      const dedup = consumer();
      await dedup.process(messageOf('p1'), () => undefined);
      expectEqual(noteOf(await dedup.process(messageOf('p1'), () => undefined)), null);
      const later = consumer(noting(() => 'too late'));
      expectEqual(noteOf(await later.process(messageOf('p1'), () => undefined)), null);
    },
  },
];
