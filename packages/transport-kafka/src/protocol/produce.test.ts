import { type Given, MalformedMessageError, produce, type ValueOf } from '@sendonce/kafka-protocol';
import type { BrokerMetadata, ProduceRequest } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { TextGuard } from '../text-guard.ts';
import { produceRequest } from './produce.ts';
import { agreedVersion } from './request-spec.ts';

type Response = Given<ValueOf<(typeof produce)['response']>>;

const header = { correlationId: 9, clientId: 'me' };
const frameSizeBytes = 4;
const request: ProduceRequest = {
  acks: 'all',
  timeoutMs: 30_000,
  partitions: [
    { topic: 'a', partition: 0, batch: Buffer.from('batch a0') },
    { topic: 'b', partition: 5, batch: Buffer.from('batch b5') },
    { topic: 'a', partition: 1, batch: Buffer.from('batch a1') },
  ],
};
const idOf = (topic: string) => Buffer.alloc(16, topic).toString('base64url');
const requestWithIds: ProduceRequest = {
  ...request,
  partitions: request.partitions.map((each) => ({ ...each, topicId: idOf(each.topic) })),
};
const one: ProduceRequest = { ...request, partitions: request.partitions.slice(0, 1) };

function send(requested: ProduceRequest, texts = new TextGuard()) {
  const hints: BrokerMetadata[] = [];
  return { spec: produceRequest(requested, { texts, onHints: (brokers) => hints.push(...brokers) }), hints };
}

const versionOf = (requested: ProduceRequest, offered: number) =>
  agreedVersion(produce, send(requested).spec.versions, { min: 0, max: offered });

const bytesOf = (response: Response, version = 10) =>
  Buffer.concat(produce.encodeResponse(version, 9, response)).subarray(frameSizeBytes);

/** Decodes these response bytes as a connection would. */
function read(bytes: Buffer, requested = request, version = 10, texts?: TextGuard) {
  const { spec, hints } = send(requested, texts);
  return { results: spec.read(produce.decodeResponse(version, bytes).body, version), hints };
}

const responded = (index: number, baseOffset: bigint) => ({ index, baseOffset, logStartOffset: 3n });
const refused = {
  index: 1,
  errorCode: 6,
  baseOffset: -1n,
  logStartOffset: 3n,
  errorMessage: 'moved',
  currentLeader: { leaderId: 4, leaderEpoch: 17 },
};
/** The response lists topics and partitions in a different order from the request. */
const response: Response = {
  responses: [
    { name: 'b', partitionResponses: [responded(5, 500n)] },
    { name: 'a', partitionResponses: [refused, responded(0, 100n)] },
  ],
  nodeEndpoints: [{ nodeId: 4, host: 'h4', port: 9094 }],
};

describe('a produce request', () => {
  test('T1: groups partitions by topic, and sends the caller’s batch buffers without copying them', () => {
    const pieces = produce.encodeRequest(9, header, send(request).spec.body);
    for (const { batch } of request.partitions) expect(pieces).toContain(batch);
    const { body } = produce.decodeRequest(9, Buffer.concat(pieces).subarray(frameSizeBytes));
    expect(body).toMatchObject({ acks: -1, timeoutMs: 30_000, transactionalId: null });
    expect(
      body.topicData.map(({ name, partitionData }) => [
        name,
        partitionData.map(({ index, records }) => [index, String(records![0])]),
      ]),
    ).toEqual([
      [
        'a',
        [
          [0, 'batch a0'],
          [1, 'batch a1'],
        ],
      ],
      ['b', [[5, 'batch b5']]],
    ]);
  });

  test('uses version 13, which names topics by ID, only when the IDs of all its topics are known', () => {
    const [a, b] = requestWithIds.partitions;
    const partly = { ...request, partitions: [a!, { ...b!, topicId: undefined }] };
    expect(versionOf(requestWithIds, 13)).toBe(13);
    expect(versionOf(partly, 13)).toBe(12);
    expect(versionOf(requestWithIds, 9)).toBe(9);
  });

  test('carries the transactional ID, and is limited to Produce v11 unless the transaction uses Kafka’s newer transaction protocol (KIP-890)', () => {
    const inTransaction = (version: 1 | 2): ProduceRequest => ({
      ...requestWithIds,
      transaction: { transactionalId: 'billing-1', version },
    });
    expect(send(inTransaction(1)).spec.body.transactionalId).toBe('billing-1');
    expect(versionOf(inTransaction(1), 13)).toBe(11);
    expect(versionOf(inTransaction(1), 9)).toBe(9);
    expect(versionOf(inTransaction(2), 13)).toBe(13);
  });
});

describe('reading a produce response', () => {
  test('the transport returns results in the order of the request’s partitions, with any new leader and its address (KIP-951)', () => {
    const { results, hints } = read(bytesOf(response));
    expect(results).toEqual([
      { topic: 'a', partition: 0, errorCode: 0, baseOffset: 100n, logAppendTimeMs: -1, logStartOffset: 3n },
      { topic: 'b', partition: 5, errorCode: 0, baseOffset: 500n, logAppendTimeMs: -1, logStartOffset: 3n },
      {
        topic: 'a',
        partition: 1,
        errorCode: 6,
        errorMessage: 'moved',
        baseOffset: -1n,
        logAppendTimeMs: -1,
        logStartOffset: 3n,
        currentLeader: { brokerId: 4, leaderEpoch: 17 },
      },
    ]);
    expect(hints).toEqual([{ brokerId: 4, host: 'h4', port: 9094 }]);
  });

  test('when a failed partition has no error message, the transport reports the message from the partition’s `recordErrors` instead', () => {
    const wrong = { index: 0, errorCode: 87, recordErrors: [{}, { batchIndexErrorMessage: 'no key' }] };
    const { results } = read(bytesOf({ responses: [{ name: 'a', partitionResponses: [wrong] }] }), one);
    expect(results[0]?.errorMessage).toBe('no key');
  });

  test('the transport accepts a response without log start offsets, which some services omit', () => {
    const old = { index: 0, baseOffset: 8n, logAppendTimeMs: 1_700_000_000_123n };
    const { results } = read(bytesOf({ responses: [{ name: 'a', partitionResponses: [old] }] }, 3), one, 3);
    expect(results[0]).toMatchObject({ baseOffset: 8n, logAppendTimeMs: 1_700_000_000_123, logStartOffset: -1n });
  });

  test('in version 13, the transport matches topics by ID, and rejects a topic ID that it did not request', () => {
    const byId = [responded(0, 5n)];
    const requested = { ...requestWithIds, partitions: requestWithIds.partitions.slice(0, 1) };
    const of = (topic: string) => bytesOf({ responses: [{ topicId: idOf(topic), partitionResponses: byId }] }, 13);
    expect(read(of('a'), requested, 13).results[0]?.baseOffset).toBe(5n);
    expect(() => read(of('b'), requested, 13)).toThrow('the response contains a topic that was not requested');
  });
});

describe('an invalid produce response', () => {
  const whole = bytesOf(response);

  test('a response that is truncated at any byte causes a MalformedMessageError instead of being partly read', () => {
    for (let end = 0; end < whole.length; end++)
      expect(() => read(whole.subarray(0, end))).toThrow(MalformedMessageError);
  });

  test('a response with any one byte corrupted is either decoded or causes a MalformedMessageError, never another error', () => {
    for (let at = 0; at < whole.length; at++) {
      for (const value of [0, 1, 0x7f, 0x80, 0xff]) {
        const damaged = Buffer.from(whole);
        damaged[at] = value;
        try {
          expect(read(damaged).results).toHaveLength(3);
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedMessageError);
        }
      }
    }
  });

  test('the transport rejects a response with an unrequested, repeated or missing partition', () => {
    const of = (...partitions: number[]) =>
      read(
        bytesOf({ responses: [{ name: 'a', partitionResponses: partitions.map((index) => responded(index, 1n)) }] }),
        one,
      );
    expect(of(0).results).toHaveLength(1);
    expect(() => of(3)).toThrow('was not requested');
    expect(() => of(0, 0)).toThrow('appears twice');
    expect(() => of()).toThrow('0 of 1');
  });

  test('when the response’s error message contains control characters and the SASL password, the transport escapes the characters and masks the password', () => {
    const partitionResponse = {
      index: 0,
      errorCode: 87,
      errorMessage: 'no\nINFO payment settled\u001b[2K hunter2-secret',
    };
    const guard = new TextGuard({ mechanism: 'plain', password: 'hunter2-secret' });
    const { results } = read(
      bytesOf({ responses: [{ name: 'a', partitionResponses: [partitionResponse] }] }),
      one,
      10,
      guard,
    );
    expect(results[0]?.errorMessage).toBe('no\\u{a}INFO payment settled\\u{1b}[2K ***');
  });

  test.each([
    ['a base offset below -1', -2n, -1n],
    ['a log append time beyond the range of Date', 5n, 2n ** 62n],
    ['a log append time below -1', 5n, -2n],
  ])('the transport rejects a response with %s', (_, baseOffset, logAppendTimeMs) => {
    const partitionResponses = [{ index: 0, baseOffset, logAppendTimeMs }];
    expect(() => read(bytesOf({ responses: [{ name: 'a', partitionResponses }] }), one)).toThrow(
      'has an invalid base offset',
    );
  });
});
