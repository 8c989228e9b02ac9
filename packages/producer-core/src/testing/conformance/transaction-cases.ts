import assert from 'node:assert/strict';
import type { Runtime } from '@sendonce/foundation';
import { TransactionError } from '../../errors.ts';
import type { TransactionalProducerOptions } from '../../options.ts';
import { createProducer } from '../../producer/create-producer.ts';
import type { TransactionalProducer } from '../../transaction/abstract-transactional-producer.ts';
import { defineTransportCase, rejectsAs } from './case-support.ts';
import { CommittedReader } from './committed-reader.ts';
import type { ConformanceApi, ConformanceCapability, ConformanceCase, ConformanceEnvironment } from './environment.ts';
import { fastTimeouts, quiet } from './producer-support.ts';

type Options = Partial<TransactionalProducerOptions>;

/** What a case works with: a topic of its own, whose name is the transactional id, too. */
interface Fixture {
  readonly topic: string;
  readonly reader: CommittedReader;
  readonly environment: ConformanceEnvironment;
  /** A producer with the transactional id; closed at the end. */
  start(options?: Options): Promise<TransactionalProducer>;
}

function defineTransactionCase(
  rules: readonly string[],
  sentence: string,
  needs: readonly ConformanceCapability[],
  run: (fixture: Fixture) => Promise<void>,
): ConformanceCase {
  return defineTransportCase(rules, sentence, needs, async (transport, environment) => {
    const topic = await environment.createTopic({ partitions: 1 });
    const producers: TransactionalProducer[] = [];
    const start = async (options: Options = {}): Promise<TransactionalProducer> => {
      const producer = await createProducer({
        ...fastTimeouts,
        runtime: environment.runtime,
        ...options,
        transport: environment.createTransport(),
        transactionalId: topic,
        logger: quiet,
      });
      producers.push(producer);
      return producer;
    };
    try {
      await run({ topic, environment, start, reader: new CommittedReader(environment, transport, topic) });
    } finally {
      environment.faults.clear();
      await Promise.all(producers.map((producer) => producer.close({ timeoutMs: 5_000 })));
    }
  });
}

/** While it stands still it notices no time, so that the producer in it does not abort what gets too old. */
function freezableProcess(runtime: Runtime): Runtime & { standStill(): void; resume(): void } {
  let frozenAtMs: number | null = null;
  return {
    standStill: () => (frozenAtMs = runtime.monotonicMs()),
    resume: () => (frozenAtMs = null),
    monotonicMs: () => frozenAtMs ?? runtime.monotonicMs(),
    wallClockMs: () => runtime.wallClockMs(),
    random: () => runtime.random(),
    schedule: (delayMs, callback) => runtime.schedule(delayMs, callback),
    cancel: (timer) => runtime.cancel(timer),
    endOfTurn: (callback) => runtime.endOfTurn(callback),
  };
}

const failureOf = (work: Promise<unknown>): Promise<TransactionError> =>
  rejectsAs(TransactionError, work, 'the transaction');

const everyApi: readonly ConformanceApi[] = [
  'findCoordinator',
  'initProducerId',
  'addPartitionsToTxn',
  'addOffsetsToTxn',
  'txnOffsetCommit',
  'endTxn',
];

// See rule X4 (both versions of the transaction protocol).
/** Transactions, in whichever version the cluster has. */
export const transactionCases: readonly ConformanceCase[] = [
  defineTransactionCase(
    ['X1', 'X3'],
    'transactions follow each other at once, and what was aborted is not seen',
    [],
    async ({ reader, start, topic }) => {
      const producer = await start();
      const committed: string[] = [];
      for (let index = 0; index < 8; index++) {
        const value = `${index}`;
        const mine = new Error('no');
        const work = producer.transaction(async (tx) => {
          await tx.send({ topic, value });
          if (index % 4 === 2) throw mine;
        });
        if (index % 4 === 2) await assert.rejects(work, (error) => error === mine);
        else {
          await work;
          committed.push(value);
        }
      }
      assert.deepEqual(await reader.values(), committed);
    },
  ),

  defineTransactionCase(
    ['X2', 'X4', 'X7'],
    'each kind of answer is lost once, and every record and offset is committed once',
    ['lose-replies'],
    async ({ environment, reader, start, topic }) => {
      for (const api of everyApi) environment.faults.loseReplies({ api, times: 1 });
      const producer = await start();
      const group = { groupId: topic, memberId: '', generationId: -1 };
      for (const offset of [0n, 1n]) {
        await producer.transaction((tx) => {
          void tx.send({ topic, value: `output ${offset}` });
          tx.consumed(group, [{ topic, partition: 0, offset }]);
        });
      }
      assert.deepEqual(await reader.values(), ['output 0', 'output 1']);
      assert.equal(await reader.committedOffset(topic), 2n);
    },
  ),

  defineTransactionCase(
    ['X5'],
    'who starts with the same id ends what its predecessor left open, and the predecessor is told so',
    [],
    async ({ reader, start, topic }) => {
      const left = await (await start()).begin();
      await left.send({ topic, value: 'left open' });
      const next = await start();
      await next.transaction((tx) => tx.send({ topic, value: 'next' }));
      const { code, outcome } = await failureOf(left.commit());
      assert.deepEqual({ code, outcome }, { code: 'PRODUCER_FENCED', outcome: 'aborted' });
      await next.transaction((tx) => tx.send({ topic, value: 'and on' }));
      assert.deepEqual(await reader.values(), ['next', 'and on']);
    },
  ),

  defineTransactionCase(
    ['X5'],
    'one that the coordinator aborted for its age is told as that, and the producer goes on where the cluster lets it',
    ['abort-old-transactions'],
    async ({ environment, reader, start, topic }) => {
      const process = freezableProcess(environment.runtime);
      const producer = await start({ transactionTimeoutMs: 1_000, runtime: process });
      const late = producer.transaction(async (tx) => {
        await tx.send({ topic, value: 'late' });
        process.standStill();
        await reader.untilNothingIsOpen();
        process.resume();
      });
      const { code, outcome } = await failureOf(late);
      assert.deepEqual({ code, outcome }, { code: 'TRANSACTION_TIMEOUT', outcome: 'aborted' });
      const next = producer.transaction((tx) => tx.send({ topic, value: 'next' }));
      if (producer.state === 'ready') await next;
      else assert.equal((await failureOf(next)).code, 'TRANSACTION_TIMEOUT');
      assert.deepEqual(await reader.values(), producer.state === 'ready' ? ['next'] : []);
    },
  ),

  defineTransactionCase(
    ['X5'],
    'a process that slept until its transaction was aborted, and has a successor by then, leaves the id to it',
    ['abort-old-transactions'],
    async ({ environment, reader, start, topic }) => {
      const process = freezableProcess(environment.runtime);
      const sleeper = await start({ transactionTimeoutMs: 1_000, runtime: process });
      const late = sleeper.transaction(async (tx) => {
        await tx.send({ topic, value: 'late' });
        process.standStill();
        await reader.untilNothingIsOpen();
        await start();
        process.resume();
      });
      assert.equal((await failureOf(late)).code, 'PRODUCER_FENCED');
    },
  ),

  defineTransactionCase(
    ['X7'],
    'offsets of who is no member of the group abort the transaction, and its records with it',
    [],
    async ({ reader, start, topic }) => {
      const producer = await start();
      const nonMember = { groupId: topic, memberId: 'stranger', generationId: 3 };
      const { code } = await failureOf(
        producer.transaction((tx) => {
          void tx.send({ topic, value: 'of a stranger' });
          tx.consumed(nonMember, [{ topic, partition: 0, offset: 0n }]);
        }),
      );
      assert.equal(code, 'TRANSACTION_ABORTED');
      assert.deepEqual(await reader.values(), []);
      assert.equal(await reader.committedOffset(topic), -1n);
    },
  ),
];
