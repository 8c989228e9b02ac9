import { isCommittable } from '../model/outcome.ts';
import { expectBoundedWait, expectEqual, expectStatus, expectStatuses, expectTrue } from './expect.ts';
import { type Case, fixtureOf } from './fixture.ts';
import { messageOf, type TestMessage } from './messages.ts';

function keyOf(message: TestMessage): string {
  return String(message.headers['idempotency-key']);
}

/** The conformance cases for batches of messages. */
export const batchCases: readonly Case[] = [
  {
    name: 'a batch passes only new messages to its handler, and returns outcomes in order',
    rule: 'D2',
    async run({ consumer, effect, expectEffects }) {
      const dedup = consumer({ keepResult: true });
      await dedup.process(messageOf('b'), () => 'earlier');
      const given: string[] = [];
      const messages = ['c', 'b', 'a'].map((key, index) => messageOf(key, { offset: BigInt(index) }));
      const outcomes = await dedup.processBatch(messages, async (fresh, context) => {
        for (const message of fresh) {
          given.push(keyOf(message));
          await effect(message, context);
        }
        return fresh.map((message) => `result of ${keyOf(message)}`);
      });
      expectEqual(given, ['c', 'a']);
      expectStatuses(outcomes, ['processed', 'duplicate', 'processed']);
      expectEqual(expectStatus(outcomes[2]!, 'processed').result, 'result of a');
      expectEqual(expectStatus(outcomes[1]!, 'duplicate').first.result, 'earlier');
      await expectEffects(2);
      const again = await dedup.process(messageOf('a'), () => undefined);
      expectEqual(expectStatus(again, 'duplicate').first.result, 'result of a');
    },
  },
  {
    name: 'repeats inside a batch are duplicates of the first, or conflicts with it',
    rule: 'D5, R5',
    async run({ consumer, effectOfEach, expectEffects }) {
      const dedup = consumer();
      const messages = [
        messageOf('a', { offset: 1n }),
        messageOf('a', { offset: 2n }),
        messageOf('b', { offset: 3n }),
        messageOf('a', { offset: 4n, value: 'other' }),
      ];
      const outcomes = await dedup.processBatch(messages, effectOfEach);
      expectStatuses(outcomes, ['processed', 'duplicate', 'processed', 'conflict']);
      expectEqual(expectStatus(outcomes[1]!, 'duplicate').first.source.offset, 1n);
      await expectEffects(2);
    },
  },
  {
    name: 'one duplicate in a batch does not take the others with it',
    rule: 'R7',
    async run({ consumer, effectOfEach, expectEffects }) {
      const dedup = consumer();
      await dedup.process(messageOf('p50'), () => undefined);
      const messages = Array.from({ length: 100 }, (_, index) => messageOf(`p${index}`));
      const outcomes = await dedup.processBatch(messages, effectOfEach);
      expectStatuses(
        outcomes,
        messages.map((_, index) => (index === 50 ? 'duplicate' : 'processed')),
      );
      await expectEffects(99);
    },
  },
  {
    name: 'a batch whose handler fails leaves no trace of its fresh messages, and still knows the duplicates',
    rule: 'D7',
    async run({ environment, consumer, effect, expectEffects }) {
      const dedup = consumer();
      await dedup.process(messageOf('done'), () => undefined);
      const messages = ['x', 'done', 'y'].map((key) => messageOf(key));
      const error = new Error('poison');
      const outcomes = await dedup.processBatch(messages, async (_, context) => {
        if (environment.kind === 'transaction') await effect(_, context);
        throw error;
      });
      expectStatuses(outcomes, ['failed', 'duplicate', 'failed']);
      expectTrue(expectStatus(outcomes[0]!, 'failed').error === error, 'the very same error');
      await expectEffects(0);
      const retry = await dedup.processBatch(messages, () => undefined);
      expectStatuses(retry, ['processed', 'duplicate', 'processed']);
    },
  },
  {
    name: "with isolate: 'message' one poison message does not hold up the rest",
    rule: 'D7',
    async run({ consumer, effectOfEach, expectEffects }) {
      const dedup = consumer();
      const messages = ['a', 'poison', 'b', 'poison'].map((key) => messageOf(key));
      const error = new Error('poison');
      const outcomes = await dedup.processBatch(
        messages,
        async (fresh, context) => {
          if (fresh.some((message) => keyOf(message) === 'poison')) throw error;
          await effectOfEach(fresh, context);
        },
        { isolate: 'message' },
      );
      expectStatuses(outcomes, ['processed', 'failed', 'processed', 'failed']);
      expectTrue(expectStatus(outcomes[1]!, 'failed').error === error, 'the very same error');
      await expectEffects(2);
      const retry = await dedup.process(messageOf('poison'), () => undefined);
      expectStatus(retry, 'processed');
    },
  },
  {
    name: 'two batches with the same keys in opposite orders never wait for each other',
    rule: 'D5, R6',
    async run({ environment, consumer, effectOfEach, expectEffects }) {
      const consumers = [consumer(), consumer()];
      const rounds = Math.ceil(environment.rounds / 20);
      for (let round = 0; round < rounds; round++) {
        const messages = Array.from({ length: 20 }, (_, index) => messageOf(`r${round}-${index}`));
        const results = await Promise.all(
          [messages, messages.toReversed()].map((batch, index) => consumers[index]!.processBatch(batch, effectOfEach)),
        );
        for (const outcome of results.flat()) {
          expectTrue(outcome.status === 'processed' || outcome.status === 'duplicate', `${outcome.status}`);
        }
      }
      await expectEffects(rounds * 20);
    },
  },
  {
    name: 'overlapping batches and single messages apply each key once',
    rule: 'D3, D5',
    async run({ consumer, effect, effectOfEach, expectEffects }) {
      const consumers = Array.from({ length: 4 }, () => consumer());
      const keys = Array.from({ length: 60 }, (_, index) => `k${index}`);
      const batches = consumers.map((dedup, index) =>
        dedup.processBatch(
          keys.slice(index * 10, index * 10 + 30).map((key) => messageOf(key)),
          effectOfEach,
        ),
      );
      const singles = keys.map((key, index) => consumers[index % 4]!.process(messageOf(key), effect));
      await Promise.all([...batches, ...singles]);
      await expectEffects(keys.length);
    },
  },
  {
    name: "with isolate: 'message' a key that another consumer holds does not hold up the rest",
    rule: 'D2',
    applies: ({ concurrent }) => concurrent,
    async run({ consumer, hold }) {
      const finish = await hold(consumer(), 'held');
      const processing = consumer({ onInProgress: 'report' }).processBatch(
        ['a', 'held', 'b'].map((key) => messageOf(key)),
        () => undefined,
        { isolate: 'message' },
      );
      expectStatuses(await expectBoundedWait(processing), ['processed', 'in-progress', 'processed']);
      expectStatus(await finish(), 'processed');
    },
  },
  {
    name: 'a handler that marks messages as done repeats none of them when it fails',
    rule: 'D7',
    async run({ environment }) {
      for (const isolate of ['batch', 'message'] as const) {
        const { consumer, effect, expectEffects } = fixtureOf(environment);
        const dedup = consumer();
        const messages = ['a', 'b', 'flaky', 'c'].map((key) => messageOf(key));
        let failures = 0;
        const deliver = () =>
          dedup.processBatch(
            messages,
            async (fresh, context) => {
              for (const message of fresh) {
                if (keyOf(message) === 'flaky' && failures++ === 0) throw new Error('flaky');
                await effect(message, context);
                await context.markDone(message);
              }
            },
            { isolate },
          );
        await deliver();
        expectTrue((await deliver()).every(isCommittable), 'all are done');
        await expectEffects(4);
      }
    },
  },
  {
    name: 'a handler that returns without marking one of its messages has failed, and gets that message again',
    rule: 'D7',
    async run({ environment }) {
      for (const isolate of ['batch', 'message'] as const) {
        const { consumer, effect, expectEffects } = fixtureOf(environment);
        const dedup = consumer();
        const messages = ['a', 'flaky', 'b'].map((key) => messageOf(key));
        const deliver = (failing: string) =>
          dedup.processBatch(
            messages,
            async (fresh, context) => {
              for (const message of fresh.filter((each) => keyOf(each) !== failing)) {
                await effect(message, context);
                await context.markDone(message);
              }
            },
            { isolate },
          );
        for (const _ of ['with others', 'alone']) expectStatus((await deliver('flaky'))[1]!, 'failed');
        expectTrue((await deliver('none')).every(isCommittable), 'all are done');
        await expectEffects(3);
      }
    },
  },
  {
    name: 'no message of a partition overtakes a conflict or an unreadable key, and the later ones stay new',
    rule: 'D2',
    async run({ environment }) {
      const conflicts = ['stored', 'a'].map((key) => messageOf(key, { value: 'other' }));
      for (const blocker of [...conflicts, { ...messageOf(''), headers: {} }]) {
        const { consumer, effectOfEach, expectEffects } = fixtureOf(environment);
        const dedup = consumer();
        await dedup.process(messageOf('stored'), () => undefined);
        const later = [messageOf('b'), messageOf('c'), messageOf('b')];
        const messages = [messageOf('a'), blocker, ...later, messageOf('d', { partition: 1 })];
        const outcomes = await dedup.processBatch(messages, effectOfEach);
        expectStatuses(outcomes.toSpliced(1, 1), [
          'processed',
          ...later.map(() => 'in-progress' as const),
          'processed',
        ]);
        await expectEffects(2);
        const sizes: number[] = [];
        const again = await dedup.processBatch(later, (fresh) => void sizes.push(fresh.length));
        expectStatuses(again, ['processed', 'processed', 'duplicate']);
        expectEqual(sizes, [2]);
      }
    },
  },
  {
    name: "with isolate: 'message' only the same record key waits behind a message that cannot be committed",
    rule: 'D2',
    async run({ environment }) {
      const blockers = [messageOf('poison'), messageOf('stored', { value: 'other' }), messageOf('')];
      if (environment.concurrent) blockers.push(messageOf('held'));
      for (const blocker of blockers) {
        const { consumer, hold, effectOfEach, expectEffects } = fixtureOf(environment);
        const dedup = consumer({ onInProgress: 'report' });
        await dedup.process(messageOf('stored'), () => undefined);
        const finish = keyOf(blocker) === 'held' ? await hold(consumer(), 'held') : null;
        const messages = [
          { ...blocker, key: 'ann' },
          { ...messageOf('a'), key: 'ann' },
          { ...messageOf('b'), key: 'bob' },
        ];
        const outcomes = await dedup
          .processBatch(
            messages,
            async (fresh, context) => {
              if (fresh.some((message) => keyOf(message) === 'poison')) throw new Error('poison');
              await effectOfEach(fresh, context);
            },
            { isolate: 'message' },
          )
          .finally(finish);
        expectStatuses(outcomes.slice(1), ['in-progress', 'processed']);
        expectEqual(expectStatus(outcomes[1]!, 'in-progress').isHeldBack, true);
        await expectEffects(1);
        expectStatus(await dedup.process(messages[1]!, () => undefined), 'processed');
      }
    },
  },
  {
    name: 'an empty batch, and one without a usable key, never reach the handler',
    rule: 'D1',
    async run({ consumer }) {
      const dedup = consumer();
      const never = (): never => {
        throw new Error('the handler ran');
      };
      expectEqual(await dedup.processBatch([], never), []);
      const outcomes = await dedup.processBatch([{ value: 'no headers' }], never);
      expectEqual(expectStatus(outcomes[0]!, 'failed').reason, 'message');
    },
  },
];
