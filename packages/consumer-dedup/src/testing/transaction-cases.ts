import { StoreBehindError } from '../model/errors.ts';
import { expectEqual, expectStatuses } from './expect.ts';
import type { Case } from './fixture.ts';
import { messageOf } from './messages.ts';

// See rule D3 (the idempotency key commits with the effect).
/** The conformance cases for transaction stores, where the claim and the effect commit together. */
export const transactionCases: readonly Case[] = [
  {
    name: 'offsets are stored with the effects, up to the first message that may not be committed, and repeats don’t move them back',
    rule: 'D3',
    async run({ consumer }) {
      const dedup = consumer({ commitOffsets: true });
      expectEqual(await dedup.offsets(['payments']), []);
      const messages = ['a', 'b', 'poison', 'c'].map((key, index) => messageOf(key, { offset: BigInt(index + 5) }));
      const outcomes = await dedup.processBatch(
        [...messages, messageOf('other', { partition: 1, offset: 70n })],
        (fresh) => {
          if (fresh.some(({ headers }) => headers['idempotency-key'] === 'poison')) throw new Error('poison');
        },
        { isolate: 'message' },
      );
      expectStatuses(outcomes, ['processed', 'processed', 'failed', 'processed', 'processed']);
      const stored = [
        { topic: 'payments', topicId: null, partition: 0, nextOffset: 7n, reader: null },
        { topic: 'payments', topicId: null, partition: 1, nextOffset: 71n, reader: null },
      ];
      expectEqual(await dedup.offsets(['payments', 'unknown']), stored);
      await dedup.process(messages[0]!, () => undefined);
      expectEqual(await dedup.offsets(['payments']), stored);
    },
  },
  {
    name: 'offsets belong to one topic, not to a later one of the same name',
    rule: 'D2, D3',
    async run({ consumer }) {
      const dedup = consumer({ commitOffsets: true });
      const next = async (topicId?: string) => {
        const offsets = await dedup.offsets([topicId === undefined ? 'payments' : { topic: 'payments', topicId }]);
        return offsets.map(({ nextOffset }) => nextOffset);
      };
      const process = (offset: bigint, topicId?: string) =>
        dedup.process(messageOf(`${topicId}-${offset}`, { offset }), () => undefined, {
          topic: 'payments',
          partition: 0,
          topicId,
        });
      // Without topic IDs, as with KafkaJS, the only sign of a recreated topic is a message below the stored offset that is not a
      // duplicate.
      await process(999n);
      expectEqual(await next(), [1_000n]);
      await dedup.process(messageOf('recreated', { offset: 0n }), () => undefined);
      expectEqual(await next(), [1n]);
      // The stored offset has no topic ID yet. The first message that has one continues from that offset, and its ID is stored with it.
      await process(1n, 'second');
      expectEqual([await next(), await next('second'), await next('third')], [[2n], [2n], []]);
      await process(7n, 'third');
      expectEqual([await next('second'), await next('third')], [[], [8n]]);
      await process(3n, 'fourth');
      expectEqual([await next('third'), await next('fourth')], [[], [4n]]);
    },
  },
  {
    name: 'an offset names the reader that moved it last',
    rule: 'D3',
    async run({ consumer }) {
      const dedup = consumer({ commitOffsets: true });
      const readersAfter = async (offset: bigint, reader?: string) => {
        const at = { topic: 'payments', partition: 0, reader };
        await dedup.process(messageOf(`key-${offset}`, { offset }), () => undefined, at);
        return (await dedup.offsets(['payments'])).map((stored) => stored.reader);
      };
      expectEqual(await readersAfter(0n, 'first'), ['first']);
      expectEqual(await readersAfter(1n, 'second'), ['second']);
      expectEqual(await readersAfter(0n, 'late'), ['second']);
      expectEqual(await readersAfter(2n), [null]);
    },
  },
  {
    name: 'nothing commits while the stored offset is below the expected one, missing, or of another topic id',
    rule: 'D3',
    async run({ consumer, effect, expectEffects }) {
      const dedup = consumer({ commitOffsets: true });
      const process = async (offset: bigint, expectedOffset?: bigint, topicId = 'first') => {
        const outcome = await dedup.process(messageOf(`key-${offset}`, { offset }), effect, {
          topic: 'payments',
          partition: 0,
          topicId,
          expectedOffset,
        });
        return outcome.status === 'failed' && outcome.error instanceof StoreBehindError
          ? outcome.error.stored
          : outcome.status;
      };
      expectEqual(await process(9n, 9n), null);
      expectEqual(await process(4n), 'processed');
      expectEqual(await process(9n, 9n), 5n);
      expectEqual(await process(9n, 5n, 'second'), null);
      await expectEffects(1);
      // The store is not behind in these cases. Message 5 is being read again, so the higher expected offset does not apply to it.
      // Message 9 follows offsets that have no messages, so the stored offset only has to reach the expected 6.
      expectEqual(await process(5n, 9n), 'processed');
      expectEqual(await process(9n, 6n), 'processed');
      expectEqual(await process(4n, 10n), 'duplicate');
      expectEqual((await dedup.offsets(['payments']))[0]?.nextOffset, 10n);
    },
  },
  {
    name: 'a batch that rolled back stores no offset',
    rule: 'D3',
    async run({ consumer }) {
      const dedup = consumer({ commitOffsets: true });
      await dedup.processBatch([messageOf('a', { offset: 5n })], () => {
        throw new Error('no');
      });
      expectEqual(await dedup.offsets(['payments']), []);
    },
  },
];
