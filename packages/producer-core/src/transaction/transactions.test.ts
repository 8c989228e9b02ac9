import { readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { failureOf, run, type TransactionBench, transactionBench } from './scripted-coordinator.testkit.ts';

const payment = (value: string, partition = 0) => ({ topic: 'payments', value, partition });
const group = { groupId: 'ledger', memberId: 'm-1', generationId: 3 };

/** Notes each produce request as `epoch:sequence=values`. */
function noteRequests({ transport }: TransactionBench): string[] {
  const seen: string[] = [];
  transport.onProduce = (request) => {
    transport.log.push('Produce');
    for (const { epoch, baseSequence, values } of request.batches) {
      seen.push(`${epoch}:${baseSequence}=${values.join('')}`);
    }
    request.respond();
  };
  return seen;
}

describe('X4: the requests that a transactional producer sends', () => {
  test('transaction version 1: AddPartitionsToTxn precedes a partition’s first batch, and transactions share an epoch', async () => {
    const bench = await transactionBench(1);
    const seen = noteRequests(bench);
    for (const value of ['a', 'b']) await run(bench, (tx) => tx.send(payment(value)));
    expect(bench.transport.requestNames()).toEqual([
      ...['AddPartitionsToTxn', 'Produce', 'commit'],
      ...['DescribeTransactions', 'AddPartitionsToTxn', 'Produce', 'commit'],
    ]);
    expect(seen).toEqual(['1:0=a', '1:1=b']);
  });

  test('transaction version 2: no AddPartitionsToTxn is sent, and each transaction has an epoch of its own', async () => {
    const bench = await transactionBench(2);
    const seen = noteRequests(bench);
    for (const value of ['a', 'b']) await run(bench, (tx) => tx.send(payment(value)));
    expect(bench.transport.requestNames()).toEqual(['Produce', 'commit', 'DescribeTransactions', 'Produce', 'commit']);
    expect(seen).toEqual(['1:0=a', '2:0=b']);
  });

  test.each([1, 2] as const)(
    'transaction version %i: batches are flagged as transactional, and produce requests carry the transactional ID',
    async (version) => {
      const bench = await transactionBench(version, { compression: 'gzip' });
      bench.transport.inspectBatches = false;
      const seen: unknown[] = [];
      bench.transport.onProduce = ({ request }) => {
        seen.push(request.transaction, readBatchHeader(request.partitions[0]!.batch).isTransactional);
        bench.transport.requests.at(-1)!.respond();
      };
      await run(bench, (tx) => tx.send(payment('a')));
      expect(seen).toEqual([{ transactionalId: 'billing-1', version }, true]);
    },
  );

  test('transaction version 1: the producer adds all new partitions with one AddPartitionsToTxn, and sends their batches in order after the response', async () => {
    const bench = await transactionBench(1);
    const seen = noteRequests(bench);
    const { promise, resolve } = Promise.withResolvers<void>();
    bench.transport.next('AddPartitionsToTxn', promise);
    const done = watch(
      bench.producer.transaction(async (tx) => {
        const first = [payment('a', 0), payment('b', 1), { topic: 'invoices', value: 'c' }].map((each) =>
          tx.send(each),
        );
        await null;
        await Promise.all([...first, tx.send(payment('d', 0))]);
      }),
    );
    await bench.runtime.advance(50);
    expect(seen).toEqual([]);
    resolve();
    await bench.runtime.advance(50);
    expect(done).toEqual({ value: undefined });
    expect(bench.transport.requestNames().filter((requestNames) => requestNames === 'AddPartitionsToTxn')).toHaveLength(
      1,
    );
    expect(seen.filter((each) => /[ad]/.test(each)).join(' ')).toMatch(/^1:0=ad$|^1:0=a 1:1=d$/);
    expect(seen.join(' ')).toMatch(/=b/);
  });

  test('when the cluster’s transaction version changes, the producer notices after metadataMaxAgeMs, gets a new epoch and uses the new version', async () => {
    const bench = await transactionBench(1, { metadataMaxAgeMs: 1_000 });
    const seen = noteRequests(bench);
    await run(bench, (tx) => tx.send(payment('a')));
    bench.transport.transactionVersion = 2;
    await run(bench, (tx) => tx.send(payment('b')));
    await bench.runtime.advance(2_000);
    bench.transport.requestNames();
    await run(bench, (tx) => tx.send(payment('c')));
    expect(bench.transport.requestNames()).toEqual(['InitProducerId', 'Produce', 'commit']);
    expect(seen).toEqual(['1:0=a', '1:1=b', '2:0=c']);
  });
});

test('a batch rejected with CONCURRENT_TRANSACTIONS is retried after a short delay that does not grow', async () => {
  const bench = await transactionBench(2);
  let refusals = 0;
  bench.transport.onProduce = (request) =>
    ++refusals <= 8 ? request.refuse('CONCURRENT_TRANSACTIONS') : request.respond();
  const startMs = bench.runtime.monotonicMs();
  await run(bench, (tx) => tx.send(payment('a')));
  expect(bench.runtime.monotonicMs() - startMs).toBeLessThan(8 * 25);
});

describe('X1: a transaction commits all of its records or none', () => {
  test.each([1, 2] as const)(
    'transaction version %i: an error thrown by the callback aborts the transaction, and is rethrown unchanged',
    async (version) => {
      const bench = await transactionBench(version);
      const seen = noteRequests(bench);
      const mine = new Error('no such account');
      const failure = await failureOf(bench, async (tx) => {
        await tx.send(payment('a'));
        throw mine;
      });
      expect(failure).toBe(mine);
      expect(bench.transport.requestNames().slice(-2)).toEqual(['Produce', 'abort']);
      await run(bench, (tx) => tx.send(payment('b')));
      expect(bench.transport.requestNames()).toEqual(
        version === 1
          ? ['InitProducerId', 'AddPartitionsToTxn', 'Produce', 'commit']
          : ['DescribeTransactions', 'Produce', 'commit'],
      );
      expect(seen).toEqual(['1:0=a', '2:0=b']);
    },
  );

  test('a thrown value that is not an Error also aborts the transaction, and is rethrown unchanged', async () => {
    const bench = await transactionBench(2);
    for (const thrown of ['no such account', Object.create(null)]) {
      const failure = await failureOf(bench, async (tx) => {
        await tx.send(payment('a'));
        throw thrown;
      });
      expect(failure).toBe(thrown);
      expect(bench.transport.requestNames().filter((name) => name !== 'DescribeTransactions')).toEqual([
        'Produce',
        'abort',
      ]);
    }
  });

  test.each([
    [1, 'ignored the result'],
    [2, 'ignored the result'],
    [1, 'waited'],
    [2, 'waited'],
  ] as const)(
    'transaction version %i: a failed send fails the transaction with TRANSACTION_ABORTED (after sending, the callback %s)',
    async (version, how) => {
      const bench = await transactionBench(version);
      bench.transport.onProduce = (request) =>
        request.batch.values[0] === 'bad' ? request.refuse('INVALID_RECORD') : request.respond();
      const failure = await failureOf(bench, async (tx) => {
        const sent = [tx.send(payment('good', 1)), tx.send(payment('bad', 0))];
        if (how === 'waited') await Promise.all(sent);
      });
      expect(failure).toMatchObject({
        name: 'TransactionError',
        code: 'TRANSACTION_ABORTED',
        outcome: 'aborted',
        cause: { name: 'DeliveryError', code: 'REFUSED' },
      });
      expect(bench.transport.requestNames()).toContain('abort');
      expect(bench.transport.requestNames()).not.toContain('commit');
      await run(bench, (tx) => tx.send(payment('next', 0)));
    },
  );

  test.each([
    ['too late', { message: 'too late', cause: 'too late' }],
    [null, { name: 'AbortError' }],
    [Object.create(null), { message: 'an object (no prototype)' }],
  ])(
    'cancelling a send through its AbortSignal fails the transaction with TRANSACTION_ABORTED (abort reason: %o)',
    async (reason, cause) => {
      const bench = await transactionBench(2);
      const unknownTopic = { topic: 'refunds', value: 'b' };
      for (const isAwaited of [false, true]) {
        const caller = new AbortController();
        const failure = await failureOf(bench, async (tx) => {
          await tx.send(payment('a'));
          const waiting = tx.send(unknownTopic, { signal: caller.signal });
          bench.runtime.schedule(10, () => caller.abort(reason));
          if (isAwaited) await waiting;
        });
        expect(failure).toMatchObject({ code: 'TRANSACTION_ABORTED', cause });
        expect(bench.transport.requestNames().filter((name) => name !== 'DescribeTransactions')).toEqual([
          'Produce',
          'abort',
        ]);
      }
    },
  );

  test('an invalid record aborts the transaction, even if the callback catches the error', async () => {
    const bench = await transactionBench(2);
    const failure = await failureOf(bench, async (tx) => {
      await tx.send(payment('a'));
      await tx.send({ topic: '', value: 'b' }).catch(() => {});
    });
    expect(failure).toMatchObject({ code: 'TRANSACTION_ABORTED', cause: { name: 'ConfigError' } });
  });

  test('commit waits for sends that the callback did not await', async () => {
    const bench = await transactionBench(2);
    bench.transport.onProduce = () => bench.transport.log.push('Produce');
    const done = watch(bench.producer.transaction((tx) => void tx.send(payment('a'))));
    await bench.runtime.advance(1_000);
    expect(done).toEqual({});
    expect(bench.transport.requestNames()).toEqual(['Produce']);
    bench.transport.only().respond();
    await bench.runtime.advance(10);
    expect(done).toEqual({ value: undefined });
    expect(bench.transport.requestNames()).toEqual(['commit']);
  });

  test('after a send fails, tx.signal aborts with that send’s error, and the transaction’s other sends fail at once', async () => {
    const bench = await transactionBench(2);
    bench.transport.onProduce = (request) => {
      if (request.batch.partition === 0) request.refuse('TOPIC_AUTHORIZATION_FAILED');
    };
    const seen: unknown[] = [];
    const done = watch(
      bench.producer.transaction(async (tx) => {
        const waiting = tx.send(payment('b', 1));
        await tx.send(payment('a', 0)).catch((error) => seen.push(error.name));
        seen.push(tx.signal.aborted, tx.signal.reason.name);
        await waiting.catch((error) => seen.push(error.code));
        await tx.send(payment('c', 1)).catch((error) => seen.push(error.code));
      }),
    );
    await bench.runtime.advance(10);
    expect(seen).toEqual([
      'AuthorizationError',
      true,
      'AuthorizationError',
      'TRANSACTION_ABORTED',
      'TRANSACTION_ABORTED',
    ]);
    // The batch in flight may still be stored, so the abort waits for its response.
    expect(done).toEqual({});
    bench.transport.take().at(-1)!.respond();
    await bench.runtime.advance(10);
    expect(done.error).toMatchObject({ outcome: 'aborted' });
  });
});

describe('X2: a commit with an uncertain result', () => {
  test.each([1, 2] as const)(
    'transaction version %i: the producer retries a commit whose response was lost',
    async (version) => {
      const bench = await transactionBench(version);
      const seen = noteRequests(bench);
      bench.transport.next('commit', 'lost', 'lost');
      await run(bench, (tx) => tx.send(payment('a')));
      expect(bench.transport.requestNames().slice(-3)).toEqual(['commit', 'commit', 'commit']);
      await run(bench, (tx) => tx.send(payment('b')));
      // An EndTxn request of the previous transaction may still arrive, and must not end this one.
      expect(bench.transport.requestNames()).toEqual(
        version === 1 ? ['InitProducerId', 'AddPartitionsToTxn', 'Produce', 'commit'] : ['Produce', 'commit'],
      );
      expect(seen.at(-1)).toMatch(/^[2-9]:0=b$/);
    },
  );

  test.each([1, 2] as const)(
    'transaction version %i: an unanswered commit fails with COMMIT_UNKNOWN, and is retried before the next transaction begins',
    async (version) => {
      const bench = await transactionBench(version, { deliveryTimeoutMs: 40_000 });
      bench.transport.next('commit', ...Array.from({ length: 200 }, () => 'lost' as const));
      const failure = await failureOf(bench, (tx) => tx.send(payment('a')));
      expect(failure).toMatchObject({ code: 'COMMIT_UNKNOWN', outcome: 'unknown' });
      expect(bench.transport.requestNames()).not.toContain('abort');

      const early = await failureOf(bench, (tx) => tx.send(payment('b')));
      expect(early).toMatchObject({ code: 'COORDINATOR_UNREACHABLE', outcome: 'aborted', retriable: true });
      expect(new Set(bench.transport.requestNames())).toEqual(new Set(['commit']));

      bench.transport.forget('commit');
      await run(bench, (tx) => tx.send(payment('b')));
      expect(bench.transport.requestNames()).toEqual(
        version === 1
          ? ['commit', 'InitProducerId', 'AddPartitionsToTxn', 'Produce', 'commit']
          : ['commit', 'DescribeTransactions', 'Produce', 'commit'],
      );
    },
  );

  test('the producer retries a commit whose response has an unexpected error code', async () => {
    const bench = await transactionBench(1);
    bench.transport.next('commit', 'UNKNOWN_SERVER_ERROR', 'INVALID_REQUIRED_ACKS');
    await run(bench, (tx) => tx.send(payment('a')));
    expect(bench.transport.requestNames().slice(-3)).toEqual(['commit', 'commit', 'commit']);
  });

  test("when a commit’s response is lost and the coordinator rejects the retry, the producer reports outcome: 'unknown' and sends no abort", async () => {
    const bench = await transactionBench(2);
    bench.transport.next('commit', 'lost', 'TRANSACTION_ABORTABLE');
    expect(await failureOf(bench, (tx) => tx.send(payment('a')))).toMatchObject({ outcome: 'unknown' });
    expect(bench.transport.requestNames()).toEqual(['Produce', 'commit', 'commit', 'InitProducerId']);
    bench.transport.next('commit', 'TRANSACTION_ABORTABLE');
    expect(await failureOf(bench, (tx) => tx.send(payment('a')))).toMatchObject({ outcome: 'aborted' });
    expect(bench.transport.requestNames()).toEqual(['Produce', 'commit', 'abort']);
  });

  // A coordinator that moves while it writes the commit also returns these errors, and its successor completes the commit.
  test.each(['lost', 'NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'UNKNOWN_SERVER_ERROR'] as const)(
    'when the retry of a commit gets PRODUCER_FENCED, the commit fails with COMMIT_UNKNOWN (first response: %s)',
    async (first) => {
      const bench = await transactionBench(1);
      bench.transport.next('commit', first, 'PRODUCER_FENCED');
      bench.transport.next('InitProducerId', 'PRODUCER_FENCED');
      const failure = await failureOf(bench, (tx) => tx.send(payment('a')));
      expect(failure).toMatchObject({ code: 'COMMIT_UNKNOWN', outcome: 'unknown', cause: { code: 'PRODUCER_FENCED' } });
      expect(bench.producer.state).toBe('fenced');
    },
  );
});

describe('X3: all partitions of a transactional producer share one epoch', () => {
  test.each([1, 2] as const)(
    'transaction version %i: a sequence error aborts the transaction instead of bumping one partition’s epoch',
    async (version) => {
      const bench = await transactionBench(version);
      bench.transport.onProduce = (request) => request.refuse('OUT_OF_ORDER_SEQUENCE_NUMBER');
      const failure = await failureOf(bench, (tx) => tx.send(payment('a')));
      expect(failure).toMatchObject({ code: 'TRANSACTION_ABORTED' });
      expect(bench.events.map(({ type }) => type)).not.toContain('epoch-bumped');
      const seen = noteRequests(bench);
      await run(bench, (tx) => tx.send(payment('b')));
      expect(seen).toEqual(['2:0=b']);
    },
  );

  test('when a producer ID’s epochs are exhausted, the next transaction uses a new producer ID', async () => {
    const bench = await transactionBench(2);
    const seen: unknown[] = [];
    bench.transport.onProduce = (request) => {
      seen.push([request.batch.producerId, request.batch.epoch, request.batch.baseSequence]);
      request.respond();
    };
    bench.transport.epoch = 32_766;
    await run(bench, (tx) => tx.send(payment('a')));
    await run(bench, (tx) => tx.send(payment('b')));
    expect(seen).toEqual([
      [7n, 1, 0],
      [8n, 0, 0],
    ]);
  });

  test('INVALID_PRODUCER_EPOCH aborts the transaction, and the producer stops only if the coordinator confirms that it is fenced', async () => {
    const bench = await transactionBench(2);
    bench.transport.onProduce = (request) => request.refuse('INVALID_PRODUCER_EPOCH');
    await failureOf(bench, (tx) => tx.send(payment('a')));
    expect(bench.producer.state).toBe('ready');
    bench.transport.next('abort', 'PRODUCER_FENCED');
    bench.transport.next('InitProducerId', 'PRODUCER_FENCED');
    await failureOf(bench, (tx) => tx.send(payment('a')));
    expect(bench.producer.state).toBe('fenced');
  });
});

describe('X7: consumed offsets in a transaction', () => {
  test.each([1, 2] as const)(
    'transaction version %i: each partition’s highest consumed offset plus one is committed with the transaction',
    async (version) => {
      const bench = await transactionBench(version);
      await run(bench, (tx) => {
        void tx.send(payment('a'));
        tx.consumed(group, [
          { topic: 'orders', partition: 0, offset: 41n },
          { topic: 'orders', partition: 0, offset: '40' },
          { topic: 'orders', partition: 2, offset: '7' },
        ]);
        tx.consumed(group, [{ topic: 'orders', partition: 2, offset: 8n }]);
      });
      const requestNames = bench.transport.requestNames();
      expect(requestNames.includes('AddOffsetsToTxn')).toBe(version === 1);
      expect(requestNames.at(-1)).toBe('commit');
      const { body, version: spoken } = bench.transport.bodies.find(({ name }) => name === 'TxnOffsetCommit')!;
      expect(spoken).toBe(version === 1 ? 4 : 5);
      expect(body).toMatchObject({
        ...group,
        groupInstanceId: null,
        topics: [
          {
            name: 'orders',
            partitions: [
              { partitionIndex: 0, committedOffset: 42n },
              { partitionIndex: 2, committedOffset: 9n },
            ],
          },
        ],
      });
    },
  );

  test.each(['ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID', 'FENCED_INSTANCE_ID'] as const)(
    'the transaction aborts if TxnOffsetCommit shows that the consumer has lost its partitions (%s)',
    async (response) => {
      const bench = await transactionBench(1);
      bench.transport.next('TxnOffsetCommit', response);
      const failure = await failureOf(bench, (tx) =>
        tx.consumed(group, [{ topic: 'orders', partition: 0, offset: 1n }]),
      );
      expect(failure).toMatchObject({ outcome: 'aborted', cause: { errorName: response } });
      expect(bench.transport.requestNames().at(-1)).toBe('abort');
    },
  );

  test.each([
    ['retries if the topic exists but the coordinator does not know it yet', 'invoices', ['TxnOffsetCommit', 'commit']],
    ['aborts the transaction if the topic was deleted', 'orders', ['abort']],
  ])('when TxnOffsetCommit returns UNKNOWN_TOPIC_OR_PARTITION, the producer %s', async (_, topic, following) => {
    const bench = await transactionBench(2);
    bench.transport.next('TxnOffsetCommit', 'UNKNOWN_TOPIC_OR_PARTITION');
    await Promise.allSettled([run(bench, (tx) => tx.consumed(group, [{ topic, partition: 0, offset: 1n }]))]);
    expect(bench.transport.requestNames()).toEqual(['TxnOffsetCommit', ...following]);
  });

  test('TxnOffsetCommit carries the leaderEpoch, offsetMetadata and nextOffset exactly as they were passed to tx.consumed()', async () => {
    const bench = await transactionBench(2);
    await run(bench, (tx) => {
      tx.consumed({ ...group, offsetMetadata: 'note' }, [
        { topic: 'orders', partition: 0, offset: 4n, leaderEpoch: 7 },
      ]);
      tx.consumed(group, [{ topic: 'orders', partition: 1, offset: -1n, nextOffset: 0n }]);
    });
    const partitions = [
      { committedOffset: 5n, committedLeaderEpoch: 7, committedMetadata: 'note' },
      { committedOffset: 0n, committedLeaderEpoch: -1, committedMetadata: '' },
    ];
    const { body } = bench.transport.bodies.find(({ name }) => name === 'TxnOffsetCommit')!;
    expect(body).toMatchObject({ topics: [{ partitions }] });
  });

  test('when a partition number or offset is too large for Kafka’s protocol, tx.consumed() throws a ConfigError', async () => {
    const bench = await transactionBench(2);
    for (const wrong of [{ partition: 2 ** 31 }, { offset: 2n ** 63n }]) {
      const record = { topic: 'orders', partition: 0, offset: 1n, ...wrong };
      expect(await failureOf(bench, (tx) => tx.consumed(group, [record]))).toMatchObject({ name: 'ConfigError' });
    }
  });

  test('calling tx.consumed() without a valid generationId and memberId aborts the transaction, even if the callback catches the error', async () => {
    const bench = await transactionBench(2);
    const records = [{ topic: 'orders', partition: 0, offset: 1n }];
    for (const incomplete of [
      { ...group, generationId: undefined },
      { ...group, generationId: 2 ** 31 },
      { ...group, memberId: '' },
      { groupId: 'ledger' },
    ]) {
      const failure = await failureOf(bench, (tx) => {
        try {
          tx.consumed(incomplete as typeof group, records);
        } catch {
          // The callback swallows the error.
        }
      });
      expect(failure).toMatchObject({ code: 'TRANSACTION_ABORTED', cause: { name: 'ConfigError' } });
    }
    await run(bench, (tx) => tx.consumed({ groupId: 'ledger', memberId: '', generationId: -1 }, records));
  });
});

test('for each transaction, the producer calls the onTransactionStarted hook, and then onTransactionEnded with the outcome and any error', async () => {
  const reported: string[] = [];
  const bench = await transactionBench(2, {
    hooks: {
      onTransactionStarted: ({ transactionalId }) => reported.push(`${transactionalId} began`),
      onTransactionEnded: ({ startedAtMs }, { outcome, error, endedAtMs }) => {
        expect(endedAtMs).toBeGreaterThanOrEqual(startedAtMs);
        reported.push(`${outcome}: ${error?.message ?? 'no error'}`);
      },
    },
  });
  await run(bench, (tx) => tx.send(payment('a')));
  await failureOf(bench, () => Promise.reject(new Error('no such account')));
  expect(reported).toEqual(['billing-1 began', 'committed: no error', 'billing-1 began', 'aborted: no such account']);
  expect(bench.producer.guarantees.promises.join(' ')).toContain('all of it or none');
});

test('a commit that fails because a permission was revoked reports the authorization error as its cause, not a timeout', async () => {
  const bench = await transactionBench(1);
  bench.transport.next('commit', 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED');
  const failure = await failureOf(bench, (tx) => tx.send(payment('a')));
  expect(failure).toMatchObject({ code: 'TRANSACTION_ABORTED', cause: { errorCode: 53 } });
});
