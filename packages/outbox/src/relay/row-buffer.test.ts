import { ProtocolError, RecordTooLargeError, SendonceError } from '@sendonce/producer-core';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { expect, it } from 'vitest';
import type { ReadRequest, StoredRow, TopicKey } from '../model/rows.ts';
import { RowBuffer } from './row-buffer.ts';
import { blameOf, type KeyQueue } from './topic-queue.ts';

const limits = { maxBufferedRows: 24, maxBufferedBytes: 400 };
const maxRowBytes = 40;
const sameKey = (row: StoredRow, { topic, key }: StoredRow | TopicKey): boolean =>
  key !== null && row.key === key && row.topic === topic;
const runOf = ({ rows, sendingRows }: KeyQueue): StoredRow[] => rows.slice(0, sendingRows);
const timedOut = new SendonceError('timed out', { code: 'DELIVERY_TIMEOUT' });
const refusal = (name: keyof typeof protocolErrorCodes): Error =>
  new SendonceError(name, { code: 'REFUSED', cause: new ProtocolError(name, protocolErrorCodes[name]) });

/** A table, a broker and an operator around one buffer, all driven by a seed. */
class Model {
  readonly buffer = new RowBuffer(limits);
  readonly table = new Set<StoredRow>();
  readonly failed = new Set<StoredRow>();
  readonly #random: () => number;
  /** The broker refuses these together with all that is in flight for their topic. */
  readonly #invalid = new Set<StoredRow>();
  readonly #delivered = new Set<StoredRow>();
  readonly #inFlight = new Map<KeyQueue, { isRefused: boolean }>();
  #lastId = 0;
  #nowMs = 0;

  constructor(seed: number) {
    const runtime = createSimulatedRuntime({ seed });
    this.#random = () => runtime.random();
  }

  get undelivered(): StoredRow[] {
    return [...this.table].filter((row) => !this.#delivered.has(row));
  }

  below(count: number): number {
    return Math.floor(this.#random() * count);
  }

  commit(): void {
    const key = this.below(8) === 0 ? null : `k${this.below(2) * this.below(12)}`;
    const topic = `t${this.below(3)}`;
    const row = {
      id: ++this.#lastId,
      stamp: '',
      ageMs: 0,
      topic,
      key,
      bytes: 1 + this.below(maxRowBytes),
      record: () => ({ topic, value: null }),
    };
    this.table.add(row);
    if (this.below(40) === 0) this.#invalid.add(row);
  }

  retry(): void {
    for (const row of this.failed) this.#invalid.delete(row);
    this.failed.clear();
    this.buffer.rewind();
  }

  /** As the forwarder's step, with responses arriving during each statement. */
  step(isFaulty: boolean): void {
    const { buffer } = this;
    this.#nowMs += this.below(300);
    const outcomes = buffer.outcomes();
    for (const row of outcomes?.acknowledged ?? []) this.table.delete(row);
    for (const { row } of outcomes?.refused ?? []) {
      if (!this.#invalid.has(row)) throw new Error(`Row ${row.id} was blamed for another.`);
      this.failed.add(row);
    }
    this.#respond(isFaulty);
    outcomes?.written();
    buffer.reviewTopics(this.#nowMs);
    for (const target of [...buffer.keysToRefill(), 'quiet', 'oldest'] as const) {
      const request = buffer.request(target);
      if (request === null) continue;
      const rows = this.#read(request);
      this.#respond(isFaulty);
      buffer.received(target, request, rows, this.#lastId, this.#nowMs);
    }
    this.#send();
    if (buffer.rows > limits.maxBufferedRows || buffer.bytes > limits.maxBufferedBytes + maxRowBytes)
      throw new Error('Over the limits.');
    if (this.#due().some(({ id }) => id <= buffer.doneUpTo)) throw new Error('A row was skipped.');
  }

  #due(): StoredRow[] {
    const failed = [...this.failed];
    return [...this.table].filter((row) => !failed.some((each) => each === row || sameKey(row, each)));
  }

  #read(request: ReadRequest): StoredRow[] {
    const { afterId, maxRows, maxBytes, exceptRows, exceptTopics, exceptKeys, onlyKey, onlyQuietKeys } = request;
    const unread = [...this.table].filter(({ id }) => id > afterId);
    let bytes = 0;
    return this.#due()
      .filter((row) => row.id > afterId && !exceptRows.includes(row) && !exceptTopics.includes(row.topic))
      .filter((row) => !exceptKeys.some((key) => sameKey(row, key)) && (onlyKey === null || sameKey(row, onlyKey)))
      .filter((row) => !onlyQuietKeys || unread.filter((each) => sameKey(each, row)).length <= 2)
      .slice(0, maxRows)
      .filter((row) => {
        bytes += row.bytes;
        return bytes - row.bytes < maxBytes;
      });
  }

  #send(): void {
    for (const topic of this.buffer.topics.values()) {
      for (let queue = this.buffer.next(topic, this.#nowMs); queue; queue = this.buffer.next(topic, this.#nowMs)) {
        while (this.buffer.nextInRun(queue) !== undefined && this.below(8) > 0) this.buffer.addToRun(queue);
        const due = this.undelivered.filter((each) => each === queue.rows[0] || sameKey(each, queue.rows[0]!));
        const wrong = runOf(queue).find((row, index) => row !== due[index]);
        if (wrong !== undefined) throw new Error(`Row ${wrong.id} is out of turn.`);
        this.#inFlight.set(queue, { isRefused: false });
      }
      const batch = [...this.#inFlight].filter(([queue]) => queue.topic === topic);
      if (batch.some(([queue]) => runOf(queue).some((row) => this.#invalid.has(row))))
        for (const [, send] of batch) send.isRefused = true;
    }
  }

  #respond(isFaulty: boolean): void {
    for (const [queue, { isRefused }] of [...this.#inFlight]) {
      if (isFaulty && this.below(queue.topic.name === 't0' ? 20 : 2) > 0) continue;
      this.#inFlight.delete(queue);
      if (isRefused) this.buffer.failed(queue, refusal('INVALID_RECORD'), this.#nowMs, 0.5);
      else if (isFaulty && this.below(8) === 0)
        this.buffer.failed(queue, this.below(2) === 0 ? timedOut : refusal('POLICY_VIOLATION'), this.#nowMs, 0.5);
      else {
        for (const row of runOf(queue)) this.#delivered.add(row);
        this.buffer.acknowledged(queue, this.#nowMs);
      }
      this.#send();
    }
  }
}

it('sends every row once and in key order, within its limits, through stalls, refusals and rewinds', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const model = new Model(seed);
    for (let step = 0; step < 60; step++) {
      for (let rows = model.below(10) === 0 ? 30 : 1; rows > 0; rows--) model.commit();
      if (model.below(25) === 0) model.retry();
      model.step(true);
    }
    for (let step = 0; step < 1_000 && model.table.size > 0; step++) {
      if (step % 50 === 49 && model.failed.size > 0) model.retry();
      model.step(false);
    }
    expect([seed, model.table.size, model.buffer.rows, model.buffer.bytes]).toEqual([seed, 0, 0, 0]);
  }
});

it.each([
  ['has responded before', 1],
  ['has not responded yet', 0],
])('keeps sending other keys of a topic that %s while one record gets no response', (_, acknowledged) => {
  const buffer = new RowBuffer(limits);
  const send = (id: number, nowMs: number): KeyQueue | undefined => {
    buffer.reviewTopics(nowMs);
    const request = buffer.request('oldest')!;
    const row = {
      id,
      stamp: '',
      topic: 't',
      key: `k${id}`,
      bytes: 1,
      ageMs: 0,
      record: () => ({ topic: 't', value: null }),
    };
    buffer.received('oldest', request, request.exceptTopics.includes('t') ? [] : [row], id, nowMs);
    return buffer.next(buffer.topics.get('t')!, nowMs);
  };
  for (let id = 1; id <= acknowledged; id++) buffer.acknowledged(send(id, 0)!, 0);
  expect(send(2, 0)?.name).toBe('k2');
  expect(send(3, 30_000)?.name).toBe('k3');
});

it.each([
  ['not-stored', 'row'],
  ['unknown', 'batch'],
] as const)('blames an oversized batch whose status is %s on the %s', (deliveryStatus, blame) => {
  const error = new RecordTooLargeError('too large', { deliveryStatus, attempts: 2, topic: 't', partition: 0 });
  expect(blameOf(error, {} as StoredRow)).toBe(blame);
});
