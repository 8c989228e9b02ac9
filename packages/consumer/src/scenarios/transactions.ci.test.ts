import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import {
  createProducer,
  type Transaction,
  type TransactionalProducer,
  type TransactionalProducerOptions,
} from '@sendonce/producer-core';
import { type ProtocolTransport, protocolErrorCodes, type SendonceError } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { splitBatches } from '../fetch/split-batches.ts';
import { type ConsumerMessage, createConsumer } from '../index.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: { partitions: 1 }, invoices: { partitions: 1 } };

function transactional(
  group: SimulatedGroup,
  options: Partial<TransactionalProducerOptions> = {},
): Promise<TransactionalProducer> {
  const { cluster, runtime } = group;
  return createProducer({ transport: cluster.transport(), runtime, transactionalId: 'billing', ...options });
}

/** It soon gives up on a response. */
const shortDelivery = { requestTimeoutMs: 500, deliveryTimeoutMs: 1_000 };

/** What a reader of committed records finds. */
async function readAll(group: SimulatedGroup, topic: string, count: number): Promise<string[]> {
  const found: string[] = [];
  const reader = await createConsumer({
    transport: group.cluster.transport(),
    runtime: group.runtime,
    groupId: 'reader',
    topics: [topic],
    handle: ({ value }: ConsumerMessage) => found.push(String(value)),
  });
  await group.until(() => found.length >= count);
  await group.pause(5_000);
  await reader.close();
  return found;
}

test('X7: a batch’s output and its offsets are committed together, or neither is', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(numbers(10));
    const producer = await transactional(group);
    let failures = 3;
    await group.consume({
      handleBatch: (messages, { group: member }) =>
        producer.transaction(async (tx) => {
          for (const { value } of messages) await tx.send({ topic: 'invoices', value: `for ${value}` });
          if (messages.some(({ value }) => String(value) === '4') && failures-- > 0) throw new Error('not yet');
          tx.consumed(member, messages);
        }),
    });
    await group.until(() => group.committed() === 10);
    expect(await readAll(group, 'invoices', 10)).toEqual(numbers(10).map((value) => `for ${value}`));
    await producer.close();
  });
});

test('X2, X7: when a commit gets no response the group’s offset resolves it, and nothing is done twice', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['only']);
    const producer = await transactional(group, shortDelivery);
    let runs = 0;
    const lost = group.cluster.faults.loseReply({ api: 'endTxn', times: 10 });
    await group.consume({
      handle: (message, { group: member }) =>
        producer.transaction(async (tx) => {
          runs++;
          await tx.send({ topic: 'invoices', value: `for ${message.value}` });
          tx.consumed(member, [message]);
        }),
    });
    await group.until(() => lost.timesTriggered >= 2);
    await group.pause(2_000);
    lost.cancel();
    await group.until(() => group.committed() === 1);
    expect(await readAll(group, 'invoices', 1)).toEqual(['for only']);
    expect(runs).toBe(1);
    await producer.close();
  });
});

test('X2, X7: a batch whose commit got no response is not bisected and repeated', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(numbers(4));
    const producer = await transactional(group, shortDelivery);
    const lost = group.cluster.faults.loseReply({ api: 'endTxn', times: 10 });
    await group.consume({
      handleBatch: (messages, { group: member }) =>
        producer.transaction(async (tx) => {
          for (const { value } of messages) await tx.send({ topic: 'invoices', value: `for ${value}` });
          tx.consumed(member, messages);
        }),
    });
    await group.until(() => lost.timesTriggered >= 2);
    await group.pause(2_000);
    lost.cancel();
    await group.until(() => group.committed() === 4);
    expect(await readAll(group, 'invoices', 4)).toEqual(numbers(4).map((value) => `for ${value}`));
    await producer.close();
  });
});

test('X7: killed between any two requests, a consumer writes no result twice', async () => {
  const outcomes: string[] = [];
  while (outcomes.at(-1) !== 'lived') {
    const group = new SimulatedGroup(1, { topics });
    const killable = new KillableProcess(outcomes.length + 1);
    const work = async (transport: () => ProtocolTransport): Promise<'lived'> => {
      const options = { runtime: group.runtime, logger: { info: () => {}, warn: () => {} } };
      const producer = await createProducer({ transport: transport(), transactionalId: 'billing', ...options });
      const consumer = await createConsumer({
        ...options,
        transport: transport(),
        groupId: 'ledger',
        topics: ['payments'],
        sessionTimeoutMs: 10_000,
        maxBatchMessages: 2,
        handleBatch: (messages, { group: member }) =>
          producer.transaction(async (tx) => {
            for (const { value } of messages) await tx.send({ topic: 'invoices', value: `for ${value}` });
            tx.consumed(member, messages);
          }),
      });
      while (group.committed() !== 6) await group.pause(50);
      await consumer.close();
      await producer.close();
      return 'lived';
    };
    await group.play(async () => {
      await group.send(numbers(6));
      // So long that the consumer would commit by itself meanwhile.
      group.cluster.faults.delay({ api: 'endTxn', times: 10 }, { replyMs: 700 });
      outcomes.push(await Promise.race([work(() => killable.transport(group.cluster.transport())), killable.death]));
      await work(() => group.cluster.transport());
      const found = await readAll(group, 'invoices', 6);
      expect(found, `killed at request ${outcomes.length}`).toEqual(numbers(6).map((value) => `for ${value}`));
    });
  }
  expect(outcomes.length).toBeGreaterThan(20);
}, 120_000);

test('X7: the consumer commits a skipped message, which no handler’s transaction commits', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(numbers(3));
    const producer = await transactional(group);
    await group.consume({
      handleBatch: (messages, { group: member }) =>
        producer.transaction((tx) => {
          if (messages.some(({ value }) => String(value) === '2')) throw new Error('never');
          tx.consumed(member, messages);
        }),
      onFailure: () => ({ outcome: 'skipped' }),
    });
    await group.until(() => group.committed() === 3);
    expect(group.eventsOf('message-skipped')).toMatchObject([{ offset: 2n }]);
    await producer.close();
  });
});

test('H6: messages of an aborted transaction are delivered only with read_uncommitted', async () => {
  const group = new SimulatedGroup(1, { topics });
  const all: string[] = [];
  await group.play(async () => {
    const producer = await transactional(group);
    const send = (value: string) => producer.transaction((tx) => tx.send({ topic: 'payments', value }));
    await send('first');
    await producer
      .transaction(async (tx) => {
        await tx.send({ topic: 'payments', value: 'aborted' });
        throw new Error('changed my mind');
      })
      .catch(() => {});
    await send('second');
    expect(await readAll(group, 'payments', 2)).toEqual(['first', 'second']);
    await group.consume({ isolation: 'read_uncommitted', handle: ({ value }) => all.push(String(value)) });
    await group.until(() => all.length === 3);
    await producer.close();
  });
  expect(all).toEqual(['first', 'aborted', 'second']);
});

test('aborted messages don’t appear, in whatever order the broker lists their transactions', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const producers = [
      await transactional(group, { transactionalId: 'one' }),
      await transactional(group, { transactionalId: 'other' }),
    ];
    const started = await Promise.all(producers.map((producer) => producer.begin()));
    for (const tx of started) await tx.send({ topic: 'payments', value: 'aborted' });
    for (const tx of started) await tx.abort();
    await Promise.all(producers.map((producer) => producer.close()));
  });
  const stored = group.cluster.partition('payments', 0).batches();
  const written = stored.map((bytes) => readBatchHeader(bytes)).filter(({ isControl }) => !isControl);
  const named = written.map(({ producerId, baseOffset }) => ({ producerId, firstOffset: baseOffset }));
  expect(named).toHaveLength(2);
  for (const aborted of [named, named.toReversed()]) {
    const shown = splitBatches(Buffer.concat(stored), aborted).filter(({ isSkipped }) => !isSkipped);
    expect(shown).toEqual([]);
  }
});

test('the lag reaches 0 although a transaction marker follows the last message', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const producer = await transactional(group);
    await producer.transaction((tx) => tx.send({ topic: 'payments', value: 'only' }));
    const consumer = await group.consume({ handle: () => {} });
    await group.until(() => consumer.health().lag === 0);
    await group.until(() => group.committed() === 2);
    expect(group.cluster.partition('payments', 0).logEndOffset).toBe(2);
    await producer.close();
  });
});

const quiet = { logger: { info: () => {}, warn: () => {} } };

test('X7: the option transactions runs the handler in one, for several partitions and with one producer', async () => {
  const group = new SimulatedGroup(3, { topics: { payments: { partitions: 3 }, invoices: {} } });
  await group.play(async () => {
    for (const partition of [0, 1, 2]) await group.send(numbers(5, partition * 10), partition);
    const producer = await transactional(group);
    let failures = 2;
    await group.consume({
      transactions: producer,
      handleBatch: async (messages, { tx }) => {
        for (const { value } of messages) await tx.send({ topic: 'invoices', value: `for ${value}` });
        if (messages.some(({ value }) => String(value) === '12') && failures-- > 0) throw new Error('not yet');
      },
    });
    await group.until(() => [0, 1, 2].every((partition) => group.committed(partition) === 5));
    const found = await readAll(group, 'invoices', 15);
    const expected = [0, 10, 20].flatMap((from) => numbers(5, from)).map((value) => `for ${value}`);
    expect(found.toSorted()).toEqual(expected.toSorted());
    await producer.close();
  });
});

/** A producer whose transactions end soon, and a policy that would lose what Kafka refused. */
const shortTimeouts = (group: SimulatedGroup): Promise<TransactionalProducer> =>
  transactional(group, { transactionTimeoutMs: 1_000, ...quiet });

const skip = () => ({ outcome: 'skipped' }) as const;

test.each([
  ['a coordinator that is away', 'txnOffsetCommit', protocolErrorCodes.COORDINATOR_NOT_AVAILABLE, 30],
  ['a partition without enough replicas', 'produce', protocolErrorCodes.NOT_ENOUGH_REPLICAS, 30],
  ['a rebalance', 'txnOffsetCommit', protocolErrorCodes.ILLEGAL_GENERATION, 3],
  ['a commit that is refused', 'endTxn', protocolErrorCodes.TRANSACTION_ABORTABLE, 3],
  ['a record that its transaction is refused for', 'produce', protocolErrorCodes.TRANSACTION_ABORTABLE, 3],
] as const)(
  'X7: %s is not a message failure: the message waits, and the policy is not called',
  async (_, api, errorCode, times) => {
    const group = new SimulatedGroup(1, { topics });
    await group.play(async () => {
      await group.send(['only']);
      const producer = await shortTimeouts(group);
      const attempts = new Set<number>();
      // Only the producer of the transactions is refused: the payment is there already.
      const refused = group.cluster.faults.injectError(errorCode, { api, times });
      const consumer = await group.consume({
        transactions: producer,
        handle: async ({ value }, { tx, attempt }) => {
          attempts.add(attempt);
          await tx.send({ topic: 'invoices', value: `for ${value}` });
        },
        onFailure: skip,
      });
      await group.until(() => group.committed() === 1);
      expect(refused.timesTriggered).toBe(times);
      expect([...attempts]).toEqual([1]);
      await group.until(() => consumer.health().blocked.length === 0);
      expect(group.eventsOf('message-skipped')).toEqual([]);
      expect(await readAll(group, 'invoices', 1)).toEqual(['for only']);
      await producer.close();
    });
  },
);

test.each(['fenced', 'closed'])(
  'X7: with a producer that was %s nothing is skipped, and health gives the reason',
  async (how) => {
    const group = new SimulatedGroup(1, { topics });
    await group.play(async () => {
      await group.send(numbers(3));
      const producer = await shortTimeouts(group);
      const newer: TransactionalProducer[] = [];
      const consumer = await group.consume({
        transactions: producer,
        handle: async ({ value }, { tx }) => {
          if (how === 'fenced') newer.push(await transactional(group));
          else await producer.close();
          await tx.send({ topic: 'invoices', value: `for ${value}` });
        },
        onFailure: skip,
      });
      await group.until(() => consumer.health().blocked.length > 0);
      await group.pause(60_000);
      expect(consumer.health().blocked[0]?.reason).toContain(
        how === 'fenced' ? 'error PRODUCER_FENCED' : 'error PRODUCER_CLOSED',
      );
      expect(group.eventsOf('message-skipped')).toEqual([]);
      expect(group.committed()).toBe(0);
      await Promise.all([producer, ...newer].map((each) => each.close()));
    });
  },
);

test('X7: a message waits for a transaction that other code has open', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['only']);
    const producer = await transactional(group);
    const other = await producer.begin();
    const consumer = await group.consume({ transactions: producer, handle: () => {}, onFailure: skip });
    await group.until(() => consumer.health().blocked.length > 0);
    await other.abort();
    await group.until(() => group.committed() === 1);
    expect(group.eventsOf('message-skipped')).toEqual([]);
    await producer.close();
  });
});

test.each([
  ['too large', true],
  ['too large', false],
  ['invalid', true],
] as const)('X7: a result that is %s is its message’s failure (awaited: %s)', async (fault, isAwaited) => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(numbers(3));
    const producer = await transactional(group);
    await group.consume({
      transactions: producer,
      handle: async ({ value }, { tx }) => {
        const text = String(value);
        const isWrong = text === '1';
        if (isWrong && fault === 'invalid')
          group.cluster.faults.injectError(protocolErrorCodes.INVALID_RECORD, { topic: 'invoices' });
        const isLarge = isWrong && fault === 'too large';
        const sent = tx.send({ topic: 'invoices', value: isLarge ? Buffer.alloc(2_000_000) : `for ${text}` });
        if (isAwaited) await sent;
      },
      onFailure: skip,
    });
    await group.until(() => group.committed() === 3);
    expect(group.eventsOf('message-skipped')).toMatchObject([{ offset: 1n, attempts: 1 }]);
    expect(await readAll(group, 'invoices', 2)).toEqual(['for 0', 'for 2']);
    await producer.close();
  });
});

test('X7: a handler that outlives its transaction is signalled, fails, and ends before it runs again', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['only']);
    const producer = await shortTimeouts(group);
    const steps: string[] = [];
    await group.consume({
      transactions: producer,
      handle: async ({ value }, { tx, attempt, signal }) => {
        steps.push(`${attempt} begins`);
        await tx.send({ topic: 'invoices', value: `for ${value}` });
        if (attempt < 4) await group.pause(30_000);
        steps.push(`${attempt} ends${signal.aborted ? ' late' : ''}`);
        if (attempt === 2) signal.throwIfAborted();
        if (attempt === 3) await tx.send({ topic: 'invoices', value: 'too late' });
      },
      onFailure: ({ error, attempt }) => {
        steps.push(`${attempt} failed: ${(error as SendonceError).code}`);
        return { outcome: 'retry', afterMs: 1 };
      },
    });
    await group.until(() => group.committed() === 1);
    const late = [1, 2, 3].flatMap((attempt) => [`${attempt} begins`, `${attempt} failed: `, `${attempt} ends late`]);
    expect(steps.map((line) => line.replace(/(?<=failed: ).*/, ''))).toEqual([...late, '4 begins', '4 ends']);
    expect(steps[1]).toBe('1 failed: TRANSACTION_TIMEOUT');
    expect(await readAll(group, 'invoices', 1)).toEqual(['for only']);
    await producer.close();
  });
});

test.each(['handle', 'handleBatch'] as const)('X7: onFailure applies if %s never returns', async (kind) => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(numbers(3));
    const producer = await shortTimeouts(group);
    const handle = async ({ value }: ConsumerMessage, { tx }: { readonly tx: Transaction }): Promise<void> => {
      await tx.send({ topic: 'invoices', value: `for ${value}` });
      if (String(value) === '1') await new Promise(() => {});
    };
    await group.consume<unknown, unknown, Transaction>({
      transactions: producer,
      ...(kind === 'handle'
        ? { handle }
        : { handleBatch: (messages, context) => Promise.all(messages.map((each) => handle(each, context))) }),
      onFailure: ({ attempt }) => (attempt < 2 ? { outcome: 'retry' } : skip()),
    });
    await group.until(() => group.committed() === 3);
    expect(group.eventsOf('message-skipped')).toMatchObject([
      { offset: 1n, attempts: 2, error: { code: 'TRANSACTION_TIMEOUT' } },
    ]);
    expect(group.warnings).toContainEqual(expect.stringContaining('is retried beside it'));
    expect(await readAll(group, 'invoices', 2)).toEqual(['for 0', 'for 2']);
    await producer.close();
  });
});

test('X7: with concurrency no handler can commit past a message that is still in progress', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(['slow'], 0, { key: 'a' });
    await group.send(['fast'], 0, { key: 'b' });
    const producer = await transactional(group);
    const end = Promise.withResolvers<void>();
    const consumer = await group.consume({
      concurrency: 2,
      handle: async (message, context) => {
        if (String(message.value) === 'slow') return end.promise;
        return producer.transaction((tx) => tx.consumed(context.group, [message]));
      },
    });
    await group.until(() => consumer.health().blocked.length > 0);
    expect(consumer.health().blocked[0]?.reason).toContain('With concurrency');
    expect(group.committed()).toBe(0);
    end.resolve();
    await group.until(() => group.committed() === 1);
    await producer.close();
  });
  await expect(
    group.consume({ concurrency: 2, handle: () => {}, transactions: { transaction: async () => {} } }),
  ).rejects.toThrow('transactions and concurrency conflict');
});

test('X7: without the option there is no tx, also in the types', async () => {
  const group = new SimulatedGroup(1, { topics });
  const seen: unknown[] = [];
  await group.play(async () => {
    await group.send(['only']);
    await group.consume({
      handle: (_message, context) => {
        // @ts-expect-error
        seen.push(context.tx);
      },
    });
    await group.until(() => seen.length === 1);
  });
  expect(seen).toEqual([undefined]);
});

test('X7: a database’s transaction and Kafka’s are not nested: between their commits an effect could get lost', async () => {
  const group = new SimulatedGroup(1, { topics });
  const dedup = createDeduplicator({ store: memoryStore(), namespace: 'billing' });
  await expect(
    group.consume({ dedup, handle: () => {}, transactions: { transaction: async () => {} } }),
  ).rejects.toMatchObject({ code: 'CONFIG', fields: ['dedup', 'transactions'] });
  await dedup.close();
});

test('X7: a rejected commit of the start offset is not retried during the first transaction', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const producer = await transactional(group);
    const refused = group.cluster.faults.injectError(protocolErrorCodes.ILLEGAL_GENERATION, { api: 'txnOffsetCommit' });
    const late = group.cluster.faults.delay({ api: 'txnOffsetCommit', nth: 2, times: 2 }, { requestMs: 3_000 });
    await group.consume({
      transactions: producer,
      handle: () => group.pause(2_000),
    });
    await group.until(() => refused.timesTriggered === 1);
    await group.send(['only']);
    await group.until(() => group.committed() === 1);
    // It would not stay so for long, and a consumer that died just then would do its batch again.
    for (let look = 0; look < 100; look++) {
      await group.pause(100);
      expect(group.committed()).toBe(1);
    }
    late.cancel();
    await producer.close();
  });
});

test('X7: a commit without a response does not erase the group’s offset', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const producer = await transactional(group, { ...shortDelivery, ...quiet });
    await group.consume({
      transactions: producer,
      handle: async ({ value }, { tx }) => void (await tx.send({ topic: 'invoices', value: `for ${value}` })),
    });
    await group.send(numbers(3));
    await group.until(() => group.committed() === 3);
    const lost = group.cluster.faults.loseRequest({ api: 'endTxn', times: 100 });
    await group.send(['3']);
    await group.until(() => lost.timesTriggered >= 2);
    for (let look = 0; look < 50; look++) {
      await group.pause(100);
      expect(group.committed()).toBe(3);
    }
    lost.cancel();
    await group.until(() => group.committed() === 4);
    expect(await readAll(group, 'invoices', 4)).toEqual(numbers(4).map((value) => `for ${value}`));
    await producer.close();
  });
});

test.each([1, 3])('X7: closing while the commit of %i messages gets no response repeats nothing', async (count) => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    const producer = await transactional(group, { ...shortDelivery, ...quiet });
    const work = () =>
      group.consume({
        transactions: producer,
        // So the consumer itself has not committed yet what the first transaction did.
        commitIntervalMs: 60_000,
        handleBatch: async (messages, { tx }) => {
          for (const { value } of messages) await tx.send({ topic: 'invoices', value: `for ${value}` });
        },
      });
    const first = await work();
    await group.until(() => group.committed() === 0);
    await group.send(['0']);
    await group.until(() => group.committed() === 1);
    const lost = group.cluster.faults.loseReply({ api: 'endTxn', times: 100 });
    const payments = await group.producer();
    await payments.sendBatch(numbers(count, 1).map((value) => ({ topic: 'payments', partition: 0, value })));
    await group.until(() => lost.timesTriggered >= 1);
    await first.close();
    expect(group.committed()).toBe(1 + count);
    lost.cancel();
    await work();
    expect(await readAll(group, 'invoices', 1 + count)).toEqual(numbers(1 + count).map((value) => `for ${value}`));
    await producer.close();
  });
});

test.each([0, 2, 5])('X7: after a seek to offset %i during a transaction, the group continues there', async (to) => {
  for (const how of ['handle', 'handleBatch']) {
    const group = new SimulatedGroup(1, { topics });
    await group.play(async () => {
      await group.send(numbers(5));
      const producer = await transactional(group);
      let runs = 0;
      const work = async (): Promise<void> => {
        runs++;
        await group.pause(3_000);
      };
      const consumer = await group.consume({ transactions: producer, [how]: work });
      await group.until(() => runs === 1);
      consumer.pause();
      await consumer.seek({ topic: 'payments', partition: 0, to: BigInt(to) });
      // What the transaction commits comes first.
      await group.pause(10_000);
      expect(group.committed(), how).toBe(to);
      expect(runs).toBe(1);
      await producer.close();
    });
  }
});

test('X7: the start offset is committed before the first transaction, also when the first commits are rejected', async () => {
  const group = new SimulatedGroup(1, { topics });
  await group.play(async () => {
    await group.send(numbers(3));
    const producer = await transactional(group);
    group.cluster.faults.injectError(protocolErrorCodes.ILLEGAL_GENERATION, { api: 'txnOffsetCommit', times: 3 });
    const committedThen: (number | null)[] = [];
    const consumer = await group.consume({
      from: 'latest',
      transactions: producer,
      handle: () => void committedThen.push(group.committed()),
    });
    await consumer.ready();
    await group.send(['new']);
    await group.until(() => group.committed() === 4);
    expect(committedThen).toEqual([3]);
    await producer.close();
  });
});
