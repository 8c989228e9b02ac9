import { DeliveryError, type ProducerRecord, ProtocolError, SendonceError } from '@sendonce/producer-core';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { describe, expect, it } from 'vitest';
import type { StoredRow } from '../model/rows.ts';
import { type Blame, blameOf, KeyQueue, TopicQueue } from './topic-queue.ts';

describe('blameOf', () => {
  const protocolError = (name: keyof typeof protocolErrorCodes) => new ProtocolError(name, protocolErrorCodes[name]);
  const refusal = (name: keyof typeof protocolErrorCodes) =>
    new SendonceError(name, { code: 'REFUSED', cause: protocolError(name) });
  const withCode = (code: SendonceError['code'], more = {}) => new SendonceError(code, { code, ...more });
  const tooLarge = (deliveryStatus: 'not-stored' | 'unknown') =>
    new DeliveryError('too large', { code: 'RECORD_TOO_LARGE', deliveryStatus, attempts: 1, topic: 't', partition: 0 });

  it.each<[string, Blame, Error, Partial<ProducerRecord>?]>([
    ['an error of another library', 'none', Object.assign(new Error('other'), { code: 'CONFIG' })],
    ['a retriable error', 'none', withCode('INVALID_TOPIC', { retriable: true })],
    ['a timeout after a refusal', 'none', withCode('DELIVERY_TIMEOUT', { cause: protocolError('INVALID_RECORD') })],
    ['an oversized record', 'row', withCode('RECORD_TOO_LARGE')],
    ['an oversized batch that was not stored', 'row', tooLarge('not-stored')],
    ['an oversized batch that may be stored', 'batch', tooLarge('unknown')],
    ['a malformed row', 'row', withCode('CONFIG')],
    ['a topic name that the producer refuses', 'row', withCode('INVALID_TOPIC')],
    ['a topic name that the broker refuses', 'row', refusal('INVALID_TOPIC_EXCEPTION')],
    ['an invalid record', 'batch', refusal('INVALID_RECORD')],
    ['an unknown partition that the producer chose', 'none', withCode('UNKNOWN_PARTITION')],
    ['an unknown partition that the row gives', 'row', withCode('UNKNOWN_PARTITION'), { partition: 9 }],
    ['an invalid timestamp that the producer chose', 'unknown', refusal('INVALID_TIMESTAMP')],
    ['an invalid timestamp that the row gives', 'batch', refusal('INVALID_TIMESTAMP'), { timestamp: 1 }],
    ['any other refusal', 'unknown', refusal('POLICY_VIOLATION')],
    ['a failed compression', 'unknown', withCode('COMPRESSION_FAILED')],
  ])('of %s is "%s"', (_, blame, error, fields) => {
    const row = { record: () => ({ topic: 't', value: null, ...fields }) } as StoredRow;
    expect(blameOf(error, row)).toBe(blame);
  });
});

describe('a topic queue', () => {
  /** With a ready queue for each character. */
  function queueOf(keys: string): TopicQueue {
    const topic = new TopicQueue('t');
    for (const key of keys) {
      const queue = new KeyQueue(topic, key);
      topic.queues.set(key, queue);
      topic.enqueue(queue);
    }
    return topic;
  }

  /** The names of the queues that may be sent now. They count as in flight. */
  function send(topic: TopicQueue, hasRoom = true): string {
    let names = '';
    for (let queue = topic.next(hasRoom); queue !== undefined; queue = topic.next(hasRoom)) {
      names += queue.name;
      topic.sendingRows++;
    }
    return names;
  }

  it('has eight single records in flight at most until the topic has responded', () => {
    const topic = queueOf('abcdefghij');
    expect([send(topic), topic.allowsRuns]).toEqual(['abcdefgh', false]);
    topic.hasResponded = true;
    expect([send(topic), topic.allowsRuns]).toEqual(['ij', true]);
  });

  it('sends one record even without room', () => {
    expect(send(queueOf('ab'), false)).toBe('a');
  });

  it('sends nothing new while suspects wait, and then the suspects in halves', () => {
    const topic = queueOf('z');
    topic.hasResponded = true;
    topic.sendingRows = 1;
    for (const key of 'abc') topic.suspect(new KeyQueue(topic, key));
    expect([send(topic), topic.allowsRuns]).toEqual(['', false]);
    const rounds = [1, 2, 3].map(() => {
      topic.sendingRows = 0;
      return [send(topic), topic.isSendingAlone, topic.allowsRuns];
    });
    expect(rounds).toEqual([
      ['a', true, false],
      ['bc', false, false],
      ['z', false, true],
    ]);
  });

  it('requeues only the queues that are neither in flight nor stopped', () => {
    const topic = queueOf('abc');
    topic.queues.get('a')!.state = 'sending';
    topic.queues.get('b')!.state = 'stopped';
    topic.requeue();
    expect(send(topic)).toBe('c');
  });
});
