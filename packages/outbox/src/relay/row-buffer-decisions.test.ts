import { ProtocolError, SendonceError } from '@sendonce/producer-core';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import { describe, expect, it } from 'vitest';
import { beforeAllIds, type StoredRow } from '../model/rows.ts';
import { RowBuffer } from './row-buffer.ts';
import type { KeyQueue } from './topic-queue.ts';

const timedOut = new SendonceError('timed out', { code: 'DELIVERY_TIMEOUT' });
const tooLarge = new SendonceError('too large', { code: 'RECORD_TOO_LARGE' });
const malformed = new SendonceError('malformed', { code: 'CONFIG' });
const refusal = (name: keyof typeof protocolErrorCodes): Error =>
  new SendonceError(name, { code: 'REFUSED', cause: new ProtocolError(name, protocolErrorCodes[name]) });

/** A key's share of this buffer is 4 rows or 400 bytes. Rows are given by their keys, one character each. */
function setUp() {
  const buffer = new RowBuffer({ maxBufferedRows: 32, maxBufferedBytes: 3_200 });
  let lastId = 0;
  const rowsOf = (keys: string, bytes = 1, topic = 't'): StoredRow[] =>
    [...keys].map((key) => ({
      id: ++lastId,
      stamp: '',
      topic,
      key,
      bytes,
      ageMs: 0,
      record: () => ({ topic, value: null }),
    }));
  const read = (keys: string, bytes = 1, topic = 't', nowMs = 0): boolean =>
    buffer.received('oldest', buffer.request('oldest')!, rowsOf(keys, bytes, topic), lastId, nowMs);
  /** Begins the longest run that the buffer allows. */
  const send = (nowMs = 0, topic = 't'): KeyQueue => {
    const queue = buffer.next(buffer.topics.get(topic)!, nowMs)!;
    while (queue !== undefined && buffer.nextInRun(queue) !== undefined) buffer.addToRun(queue);
    return queue;
  };
  /** Sends and acknowledges runs until none is left. Returns their lengths. */
  const drain = (nowMs = 0): number[] => {
    const lengths: number[] = [];
    for (let queue = send(nowMs); queue !== undefined; queue = send(nowMs)) {
      lengths.push(queue.sendingRows);
      buffer.acknowledged(queue, nowMs);
    }
    return lengths;
  };
  const fail = (queue: KeyQueue, error: Error, nowMs = 0): void => buffer.failed(queue, error, nowMs, 0.5);
  const nextRead = () => buffer.request('oldest')!;
  return { buffer, rowsOf, read, send, drain, fail, nextRead };
}

describe('reading', () => {
  it('asks for half the buffer, or a sixteenth for quiet keys, and never for more than is free', () => {
    const { buffer, read, nextRead } = setUp();
    const all = { afterId: beforeAllIds, exceptRows: [], exceptTopics: [], exceptKeys: [], onlyKey: null };
    expect(nextRead()).toEqual({ ...all, maxRows: 16, maxBytes: 1_600, onlyQuietKeys: false });
    expect(buffer.request('quiet')).toEqual({ ...all, maxRows: 2, maxBytes: 200, onlyQuietKeys: true });
    read('a'.repeat(30), 100);
    expect(nextRead()).toMatchObject({ afterId: 30, maxRows: 2, maxBytes: 200, exceptRows: [] });
  });

  it.each([
    ['rows', 24, 1],
    ['bytes', 6, 400],
  ])('has room up to three quarters of its %s, acknowledged rows not counted', (_, count, bytes) => {
    const { buffer, read, send } = setUp();
    read('a'.repeat(count), bytes);
    expect(buffer.hasRoom).toBe(true);
    read('a', bytes);
    expect(buffer.hasRoom).toBe(false);
    buffer.acknowledged(send(), 0);
    expect(buffer.hasRoom).toBe(true);
    buffer.outcomes()!.written();
    expect(buffer.hasRoom).toBe(true);
    read('a'.repeat(count / 3), bytes);
    expect([buffer.hasRoom, buffer.request('oldest')]).toEqual([false, null]);
  });

  it.each([
    ['a short read moves the cursor to the settled id', 15, 1, 99, 99, false],
    ['a read that is full of rows moves it to its last row', 16, 1, 99, 16, true],
    ['a read that is full of bytes moves it to its last row', 4, 400, 99, 4, true],
    ['no read moves it past an id that may still be committed', 16, 1, 3, 3, true],
  ])('%s', (_, count, bytes, settledId, cursor, hasMore) => {
    const { buffer, rowsOf, nextRead } = setUp();
    expect(buffer.received('oldest', nextRead(), rowsOf('a'.repeat(count), bytes), settledId, 0)).toBe(hasMore);
    expect(nextRead().afterId).toBe(cursor);
    expect(nextRead().exceptRows).toHaveLength(Math.max(0, count - cursor));
  });

  it('a read of quiet keys leaves the cursor before the rows that it passed over', () => {
    const { buffer, rowsOf, read, nextRead } = setUp();
    read('a', 300);
    expect(buffer.received('quiet', buffer.request('quiet')!, rowsOf('b'), 99, 0)).toBe(false);
    expect(nextRead()).toMatchObject({ afterId: 1, exceptKeys: [] });
  });

  it.each([
    ['aaaaaaaaabcdefgh', true],
    ['aaaaaaaabcdefghi', false],
    ['aaaaaaaaaaaaaaa', false],
  ])('keys are busy if at least half of a full read repeats them (%s: %s)', (keys, isBusy) => {
    const { buffer, read } = setUp();
    expect(buffer.hasBusyKeys).toBe(false);
    read(keys);
    expect(buffer.hasBusyKeys).toBe(isBusy);
    buffer.rewind();
    expect(buffer.hasBusyKeys).toBe(false);
  });

  it('a row is done only once its removal is written', () => {
    const { buffer, read, send } = setUp();
    read('ab');
    expect(buffer.outcomes()).toBeNull();
    buffer.acknowledged(send(), 0);
    expect(buffer.doneUpTo).toBe(0);
    buffer.outcomes()!.written();
    expect([buffer.doneUpTo, buffer.outcomes()]).toEqual([1, null]);
  });
});

describe('runs', () => {
  it.each([
    [1, [1, 4, 4, 1]],
    [200, [1, 2, 2, 2, 2, 1]],
  ])('begin once the topic has responded, and take a key’s share at most (%i bytes a row)', (bytes, lengths) => {
    const { read, drain } = setUp();
    read('a'.repeat(10), bytes);
    expect(drain()).toEqual(lengths);
  });

  it.each([
    ['an invalid record', refusal('INVALID_RECORD'), [1, 2, 4, 1]],
    ['a malformed row', malformed, [1, 2, 4, 1]],
    ['a size limit', tooLarge, [1, 2, 2, 2, 1]],
  ])('a run that is refused for %s fails no row, and grows again from one', (_, error, lengths) => {
    const { buffer, read, send, drain, fail } = setUp();
    read('a'.repeat(9));
    buffer.acknowledged(send(), 0);
    fail(send(), error);
    expect(drain()).toEqual(lengths);
    expect(buffer.outcomes()!.refused).toEqual([]);
  });

  it.each([
    ['rows', 1, 16],
    ['bytes', 200, 8],
  ])('a topic has half the buffer’s %s in flight at most', (_, bytes, inFlight) => {
    const { buffer, read, send, drain } = setUp();
    read('z');
    drain();
    read('abcdefghijklmnopq'.slice(0, inFlight + 1), bytes);
    while (send() !== undefined);
    expect(buffer.sendingRows).toBe(inFlight);
  });

  it.each([
    ['aaaabbbbccccdddd', 1, [4, 4, 4, 1]],
    ['aabbccdd', 200, [2, 2, 2, 1]],
  ])('runs leave a quarter of that to single rows (%s)', (keys, bytes, lengths) => {
    const { read, send, drain } = setUp();
    read('z');
    drain();
    read(keys, bytes);
    expect(lengths.map(() => send().sendingRows)).toEqual(lengths);
  });
});

describe('failures', () => {
  it('a refused row is reported, and the later rows of its key are left in the table', () => {
    const { buffer, read, send, fail, nextRead } = setUp();
    read('aa');
    fail(send(), malformed);
    const outcomes = buffer.outcomes()!;
    expect(outcomes).toMatchObject({ acknowledged: [], refused: [{ row: { id: 1 }, error: malformed }] });
    expect(buffer.topics.get('t')!.hasResponded).toBe(true);
    outcomes.written();
    expect([buffer.rows, nextRead().afterId, buffer.outcomes()]).toEqual([0, 0, null]);
    expect(buffer.topics.get('t')!.queues.size).toBe(0);
  });

  it('a refusal that is not written yet survives a rewind', () => {
    const { buffer, read, send, fail } = setUp();
    read('aa');
    fail(send(), malformed);
    buffer.rewind();
    expect(buffer.outcomes()!.refused).toMatchObject([{ row: { id: 1 } }]);
  });

  it('a failed run gives back its room', () => {
    const { buffer, read, send, fail } = setUp();
    read('a', 100);
    fail(send(), timedOut);
    expect(buffer.topics.get('t')).toMatchObject({ sendingRows: 0, sendingBytes: 0 });
  });

  it('a refusal that may pass is isolated and then retried after a backoff, and fails no row', () => {
    const { buffer, read, send, fail } = setUp();
    read('a');
    fail(send(), refusal('POLICY_VIOLATION'));
    fail(send(), refusal('POLICY_VIOLATION'));
    expect([send(), buffer.outcomes()]).toEqual([undefined, null]);
    expect(send(1_000).name).toBe('a');
  });

  it('a run that times out is retried after a backoff', () => {
    const { buffer, read, send, fail } = setUp();
    read('aaa');
    buffer.acknowledged(send(), 0);
    fail(send(), timedOut);
    expect(send()).toBeUndefined();
  });

  it('failures during a backoff count once, and progress clears them', () => {
    const { buffer, read, send, fail } = setUp();
    read('ab');
    const topic = buffer.topics.get('t')!;
    for (const queue of [send(), send()]) fail(queue, timedOut);
    expect(topic).toMatchObject({ failures: 1, error: timedOut });
    const { retryAtMs } = topic;
    expect(send(retryAtMs - 1)).toBeUndefined();
    fail(send(retryAtMs), timedOut, retryAtMs);
    expect(topic.failures).toBe(2);
    buffer.acknowledged(send(1_000), 1_000);
    expect(topic).toMatchObject({ failures: 0, error: null });
  });

  it.each([timedOut, malformed])('a row in flight during a rewind is read again if it fails ($code)', (error) => {
    const { buffer, read, send, fail, nextRead } = setUp();
    read('a');
    const queue = send();
    buffer.rewind();
    fail(queue, error);
    expect(send(1_000)).toBeUndefined();
    const outcomes = buffer.outcomes()!;
    expect(outcomes.refused).toEqual([]);
    outcomes.written();
    expect([buffer.rows, nextRead().afterId]).toEqual([0, beforeAllIds]);
  });

  it.each([
    [timedOut, timedOut],
    [new SendonceError('withdrawn', { code: 'WITHDRAWN', retriable: true }), null],
  ])('H1: a topic keeps its own error while its failed rows are read again (%s)', (error, kept) => {
    const { buffer, read, send, fail } = setUp();
    read('a');
    const queue = send();
    buffer.rewind();
    fail(queue, error, 120_000);
    buffer.outcomes()!.written();
    buffer.reviewTopics(120_000);
    read('a', 1, 't', 120_000);
    expect(buffer.topics.get('t')!.error).toBe(kept);
  });

  it('rows that were read after a rewind are retried from memory', () => {
    const { buffer, read, send, fail } = setUp();
    read('a');
    const queue = send();
    buffer.rewind();
    read('a');
    buffer.acknowledged(queue, 0);
    fail(send(), timedOut);
    expect(send(1_000)).toBe(queue);
  });
});

describe('a topic without progress', () => {
  const manyKeys = 'abcdefghijklmnopqrstuvwxy';

  it('gives up all rows but one after a second in a full buffer, and has them read again after progress', () => {
    const { buffer, read, drain, nextRead } = setUp();
    read(manyKeys, 1, 't', 500);
    buffer.reviewTopics(1_499);
    expect(buffer.rows).toBe(25);
    for (const nowMs of [1_500, 1_600]) buffer.reviewTopics(nowMs);
    expect([buffer.rows, nextRead()]).toMatchObject([1, { afterId: 25, exceptTopics: ['t'] }]);
    expect(drain(1_600)).toEqual([1]);
    buffer.outcomes()!.written();
    expect(buffer.doneUpTo).toBe(1);
    buffer.reviewTopics(5_000);
    expect(nextRead()).toMatchObject({ afterId: 1, exceptTopics: [] });
  });

  it('keeps its rows while there is room', () => {
    const { buffer, read } = setUp();
    read(manyKeys.slice(1));
    buffer.reviewTopics(1_000);
    expect(buffer.rows).toBe(24);
  });

  it('is read again after a rewind, and keeps no probe', () => {
    const { buffer, read, nextRead } = setUp();
    read(manyKeys);
    buffer.reviewTopics(1_000);
    buffer.rewind();
    expect([buffer.rows, nextRead().exceptTopics]).toEqual([0, []]);
  });

  it('does not take a refused row for its probe', () => {
    const { buffer, read, send, fail } = setUp();
    read(manyKeys);
    fail(send(), malformed);
    buffer.reviewTopics(1_000);
    expect([buffer.rows, send(1_000).name]).toEqual([2, 'b']);
  });

  it('keeps no probe beside a record in flight', () => {
    const { buffer, read, send } = setUp();
    read(manyKeys);
    send();
    buffer.reviewTopics(1_000);
    expect(buffer.rows).toBe(1);
  });

  it.each([
    [refusal('POLICY_VIOLATION'), 'b'],
    [timedOut, 'a'],
  ])('probes with a row that the broker has not refused (%s)', (error, probe) => {
    const { buffer, read, send, fail } = setUp();
    read('a');
    for (const nowMs of [0, 500]) fail(send(nowMs), error, nowMs);
    read(manyKeys.slice(1));
    buffer.reviewTopics(1_000);
    expect(send(1_000).name).toBe(probe);
  });

  it('is forgotten after a minute, but only without rows', () => {
    const { buffer, read, drain } = setUp();
    read('a');
    read('a', 1, 'waiting');
    drain();
    buffer.reviewTopics(59_999);
    expect([...buffer.topics.keys()]).toEqual(['t', 'waiting']);
    buffer.reviewTopics(60_000);
    expect([...buffer.topics.keys()]).toEqual(['waiting']);
  });
});

describe('a slow key', () => {
  const key = { topic: 't', key: 'a' };

  it.each([
    ['rows', 28, 1, 4],
    ['bytes', 16, 190, 3],
  ])('keeps its share of a buffer that is full of %s, and the rest is read separately', (_, count, bytes, kept) => {
    const { buffer, read, drain, nextRead } = setUp();
    read('a'.repeat(count), bytes, 't', 100);
    buffer.reviewTopics(349);
    expect(buffer.rows).toBe(count);
    buffer.reviewTopics(350);
    expect([buffer.rows, buffer.keysToRefill()]).toEqual([kept, []]);
    expect(nextRead()).toMatchObject({ afterId: count, exceptKeys: [key] });
    drain(350);
    buffer.outcomes()!.written();
    expect(buffer.doneUpTo).toBe(kept);
    expect(buffer.request(buffer.keysToRefill()[0]!)).toMatchObject({ afterId: kept, onlyKey: key, exceptKeys: [] });
  });

  it('is not looked for among rows that are acknowledged', () => {
    const { buffer, read, drain, nextRead } = setUp();
    read('ab');
    drain();
    read('a'.repeat(25), 1, 't', 200);
    buffer.reviewTopics(250);
    expect(nextRead().exceptKeys).toEqual([]);
  });

  it('is read with the others again, from its own cursor, once a read finds no more', () => {
    const { buffer, rowsOf, read, drain, nextRead } = setUp();
    read('a'.repeat(28));
    buffer.reviewTopics(250);
    drain(250);
    const queue = buffer.keysToRefill()[0]!;
    buffer.received(queue, buffer.request(queue)!, rowsOf('aa'), 10, 250);
    expect([nextRead().exceptKeys, buffer.keysToRefill()]).toEqual([[key], [queue]]);
    buffer.received(queue, buffer.request(queue)!, [], 20, 250);
    expect(nextRead()).toMatchObject({ afterId: 20, exceptKeys: [] });
  });

  it.each([
    ['none while there is room', 'a'.repeat(24), 1, ''],
    ['none that is within its share', `aaaa${'b'.repeat(21)}`, 1, 'b'],
    ['none with a single row', 'a', 3_000, ''],
    ['one with two large rows', 'aa', 1_500, 'a'],
    ['four at most', 'abcde'.repeat(5), 1, 'abcd'],
  ])('is chosen only where that frees room: %s', (_, keys, bytes, slow) => {
    const { buffer, read, nextRead } = setUp();
    read(keys, bytes);
    buffer.reviewTopics(250);
    expect(nextRead().exceptKeys.map(({ key }) => key)).toEqual([...slow]);
  });
});

describe('no row is forgotten', () => {
  it('if its result arrives while others are being written', () => {
    const { buffer, read, send, fail } = setUp();
    read('abc');
    buffer.acknowledged(send(), 0);
    const writing = buffer.outcomes()!;
    buffer.acknowledged(send(), 0);
    fail(send(), malformed);
    writing.written();
    expect(buffer.rows).toBe(2);
    expect(buffer.outcomes()).toMatchObject({ acknowledged: [{ id: 2 }], refused: [{ row: { id: 3 } }] });
  });

  it('if it waits behind the acknowledged row of its key', () => {
    const { buffer, read, send } = setUp();
    read('aaa');
    buffer.acknowledged(send(), 0);
    expect([buffer.outcomes()!.acknowledged, send().rows]).toMatchObject([[{ id: 1 }], [{ id: 2 }, { id: 3 }]]);
  });

  it('if it must be read again when a stalled topic with later rows recovers', () => {
    const { buffer, read, send, drain, fail, nextRead } = setUp();
    read('aa', 1, 'u', 1_000);
    read('abcdefghijklmnopqrstuvwxy');
    buffer.reviewTopics(1_000);
    fail(send(1_000, 'u'), malformed, 1_000);
    drain(1_000);
    buffer.outcomes()!.written();
    buffer.reviewTopics(1_000);
    expect(nextRead()).toMatchObject({ afterId: 0, exceptTopics: [] });
  });

  it('if it has a temporary ID, which is negative', () => {
    const { buffer, read, nextRead } = setUp();
    expect(nextRead().afterId).toBe(beforeAllIds);
    read('a');
    buffer.rewind();
    expect(nextRead().afterId).toBe(beforeAllIds);
  });
});

it.each([
  ['O3: rows with an empty key keep their order', '', 1],
  ['rows without a key do not wait for each other', null, 2],
])('%s', (_, key, inFlight) => {
  const { buffer, rowsOf, send, nextRead } = setUp();
  const rows = rowsOf('ab').map((row) => ({ ...row, key }));
  buffer.received('oldest', nextRead(), rows, 2, 0);
  send();
  send();
  expect(buffer.sendingRows).toBe(inFlight);
});
