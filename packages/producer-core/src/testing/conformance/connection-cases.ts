import assert from 'node:assert/strict';
import { metadata } from '@sendonce/kafka-protocol';
import type { Transport } from '@sendonce/kafka-protocol/transport';
import {
  defineCase,
  defineRawCase,
  defineTransportCase,
  delay,
  hasRequest,
  longTimeoutMs,
  RawProducer,
  rejectsAsTransportError,
} from './case-support.ts';
import type { ConformanceCase } from './environment.ts';

const callsToAnyBroker = (transport: Transport): (readonly [string, () => Promise<unknown>])[] => [
  ['connect', () => transport.connect()],
  ['metadata', () => transport.metadata([])],
  ['initProducerId', () => transport.initProducerId()],
  ...(hasRequest(transport)
    ? [
        [
          'request',
          () => transport.request(null, metadata, {}, { timeoutMs: longTimeoutMs, connection: 'any' }),
        ] as const,
      ]
    : []),
];

/** Metadata, producer ids, connecting and closing. */
export const connectionCases: readonly ConformanceCase[] = [
  defineTransportCase(
    ['T5'],
    'metadata names brokers, partitions in order, and leaders',
    [],
    async (transport, environment) => {
      const topic = await environment.createTopic({ partitions: 3 });
      const { brokers, topics } = await transport.metadata([topic]);
      assert.deepEqual(
        topics.map((entry) => entry.topic),
        [topic],
      );
      assert.equal(topics[0]!.errorCode, 0);
      assert.deepEqual(
        topics[0]!.partitions.map((entry) => entry.partition),
        [0, 1, 2],
      );
      for (const { errorCode, leader } of topics[0]!.partitions) {
        assert.equal(errorCode, 0);
        assert.ok(
          brokers.some(({ brokerId }) => brokerId === leader),
          `leader ${leader} is one of the brokers`,
        );
      }
    },
  ),

  defineTransportCase(
    ['T5'],
    'metadata of a missing topic comes back as its error code, beside the topics that exist, and does not make it',
    [],
    async (transport, environment) => {
      const topic = await environment.createTopic({ partitions: 1 });
      const missing = `${topic}-missing`;
      for (let round = 0; round < 2; round++) {
        const { topics } = await transport.metadata([topic, missing]);
        assert.equal(topics.length, 2);
        const found = topics.find((entry) => entry.topic === missing);
        assert.equal(found?.errorCode, 3, 'UNKNOWN_TOPIC_OR_PARTITION');
        assert.deepEqual(found.partitions, []);
        assert.equal(topics.find((entry) => entry.topic === topic)?.errorCode, 0);
      }
    },
  ),

  defineTransportCase(['T5'], 'metadata of no topic still names the brokers', [], async (transport) => {
    const { brokers, topics } = await transport.metadata([]);
    assert.ok(brokers.length > 0);
    assert.deepEqual(topics, []);
  }),

  defineTransportCase(
    ['M1', 'T5'],
    'producer ids asked for at once are all different, with epoch 0',
    [],
    async (transport) => {
      const identities = await Promise.all(Array.from({ length: 40 }, () => transport.initProducerId()));
      assert.equal(new Set(identities.map(({ producerId }) => producerId)).size, 40);
      for (const { producerId, epoch } of identities) {
        assert.ok(producerId >= 0n);
        assert.equal(epoch, 0);
      }
    },
  ),

  defineCase(
    ['T2'],
    'connect rejects when no broker can be reached, and close works after it',
    [],
    async (environment) => {
      const transport = environment.createUnreachableTransport();
      await rejectsAsTransportError(transport.connect(), 'connect');
      await transport.close();
    },
  ),

  defineCase(
    ['T2'],
    'every call to an unreachable cluster rejects with kind "unreachable", retriable and not sent',
    ['error-kinds'],
    async (environment) => {
      const transport = environment.createUnreachableTransport();
      try {
        for (const [what, call] of callsToAnyBroker(transport)) {
          const { kind, retriable, sent } = await rejectsAsTransportError(call(), what);
          assert.deepEqual({ what, kind, retriable, sent }, { what, kind: 'unreachable', retriable: true, sent: 'no' });
        }
      } finally {
        await transport.close();
      }
    },
  ),

  defineTransportCase(
    ['T2'],
    'every call to a closed transport, pending or later, rejects with kind "closed" and is not retriable',
    ['error-kinds', 'hold-replies'],
    async (transport, environment) => {
      const expectClosed = async (what: string, call: Promise<unknown>): Promise<void> => {
        const { kind, retriable } = await rejectsAsTransportError(call, what);
        assert.deepEqual({ what, kind, retriable }, { what, kind: 'closed', retriable: false });
      };
      const producer = await RawProducer.create(environment, transport);
      const held = environment.faults.holdReplies({ api: 'produce', times: 1 });
      const pending = expectClosed('pending produce', producer.send(producer.batch(0, ['pending'])));
      while (held.count === 0) await delay(environment, 5);
      await Promise.all([pending, transport.close()]);
      await expectClosed('produce', producer.send(producer.batch(1, ['late'])));
      for (const [what, call] of callsToAnyBroker(transport)) await expectClosed(what, call());

      const connecting = environment.createTransport();
      await Promise.all([expectClosed('pending connect', connecting.connect()), connecting.close()]);
    },
  ),

  defineCase(['T2'], 'connect with a signal that is aborted rejects', [], async (environment) => {
    const transport = environment.createTransport();
    await assert.rejects(transport.connect(AbortSignal.abort()));
    await transport.close();
  }),

  defineRawCase(
    ['T2'],
    'close twice is fine, and every call after it rejects with nothing sent',
    [],
    async ({ producer, transport }) => {
      await Promise.all([transport.close(), transport.close()]);
      await transport.close();
      const attempts: [string, Promise<unknown>][] = [
        ['produce', producer.send(producer.batch(0, ['late']))],
        ['metadata', transport.metadata([producer.topic])],
        ['initProducerId', transport.initProducerId()],
      ];
      // All at once: a rejection that nobody handles while another is awaited would end the process.
      const errors = await Promise.all(
        attempts.map(([what, attempt]) => rejectsAsTransportError(attempt, `${what} after close`)),
      );
      for (const error of errors) assert.equal(error.sent, 'no');
      assert.deepEqual(await producer.values(), []);
    },
  ),

  defineRawCase(
    ['T2', 'P15'],
    'close ends requests that wait for an answer: each rejects, at once, as maybe sent',
    ['hold-replies'],
    async ({ producer, transport, environment }) => {
      const held = environment.faults.holdReplies({ api: 'produce', times: 10 });
      const waiting = [0, 1, 2].map((sequence) => producer.send(producer.batch(sequence, [`v${sequence}`])));
      const outcomes = Promise.all(waiting.map((attempt) => rejectsAsTransportError(attempt, 'produce before close')));
      while (held.count === 0) await delay(environment, 5);
      const closedAtMs = environment.runtime.monotonicMs();
      await transport.close();
      const errors = await outcomes;
      assert.ok(
        environment.runtime.monotonicMs() - closedAtMs < longTimeoutMs / 2 + environment.slackMs,
        'does not wait for their timeouts',
      );
      assert.equal(errors[0]!.sent, 'maybe');
    },
  ),

  defineRawCase(['T2'], 'a broker that does not exist: nothing sent', [], async ({ producer, transport }) => {
    const attempt = transport.produce(987_654, producer.request(producer.batch(0, ['nowhere'])));
    assert.equal((await rejectsAsTransportError(attempt, 'produce')).sent, 'no');
  }),

  defineRawCase(
    ['T2', 'T4'],
    'a killed broker: requests reject within their timeout, and work again after its restart without a new transport',
    ['kill-brokers'],
    async ({ producer, environment }) => {
      assert.equal((await producer.send(producer.batch(0, ['before']))).errorCode, 0);
      await environment.killBroker(producer.brokerId);
      await rejectsAsTransportError(
        producer.send(producer.batch(1, ['during']), { timeoutMs: 2000 }),
        'while it is down',
      );
      const error = await rejectsAsTransportError(
        producer.send(producer.batch(1, ['during']), { timeoutMs: 2000 }),
        'while it is known to be down',
      );
      assert.equal(error.sent, 'no', 'nobody listens, so no byte left');
      await environment.restartBroker(producer.brokerId);
      assert.equal((await producer.send(producer.batch(1, ['after']))).errorCode, 0);
      assert.deepEqual(await producer.values(), ['before', 'after']);
    },
  ),
];
