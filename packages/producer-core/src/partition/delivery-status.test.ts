import { describe, expect, test } from 'vitest';
import { Exchange, sequences } from './exchange.testkit.ts';

describe('C8: the sequence numbers of batches that the transport could not send', () => {
  test('the producer frees for reuse the sequence numbers of all unsent batches that follow the last sent batch', () => {
    const exchange = new Exchange().open();
    const [sent, second, third] = exchange.add(3);
    const [a, b, c] = exchange.drain();
    exchange.retry(a!);
    exchange.notSent(b!);
    expect(second!.baseSequence).toBe(4);
    exchange.notSent(c!);
    expect([sent!, second!, third!].map(({ baseSequence }) => baseSequence)).toEqual([2, -1, -1]);
    expect([second!.hasSequence, third!.hasSequence]).toEqual([false, false]);
    expect(exchange.partition.unsent).toEqual([second, third]);
    expect(exchange.partition.nextSequence).toBe(4);
  });

  test('if no pending batch was sent, the producer frees all their sequence numbers for reuse', () => {
    const exchange = new Exchange().open();
    const batches = exchange.add(3);
    for (const attempt of exchange.drain()) exchange.notSent(attempt);
    expect(exchange.partition.unsent).toEqual(batches);
    expect(exchange.partition).toMatchObject({ nextSequence: 2, sequenced: [] });
  });

  test('the producer frees an unsent batch’s sequence numbers for reuse, even while an earlier batch is in flight', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [out, notSent] = exchange.drain();
    exchange.notSent(notSent!);
    expect(exchange.partition.sequenced).toEqual([out!.batch]);
    expect(exchange.partition.nextSequence).toBe(4);
  });

  test('when the newest batch fails permanently before it is sent, the next batch reuses its sequence numbers', () => {
    const exchange = new Exchange().open();
    const [batch] = exchange.add(1);
    exchange.notSentForGood(exchange.only());
    expect(exchange.partition).toMatchObject({ state: 'flowing', nextSequence: 2, sequenced: [] });
    expect(exchange.forgotten.at(-1)).toBe(batch);
    expect(exchange.resolutions).toEqual([]);
    exchange.add(2);
    expect(sequences(exchange.drain())).toEqual([2, 4]);
  });

  test('X3: in a transaction, an unsent batch that has already timed out keeps its sequence numbers', () => {
    const exchange = new Exchange({ transactionalId: 'billing' }).open();
    exchange.add(2);
    const [late, notSent] = exchange.drain();
    exchange.notSent(late!);
    exchange.expire(late!.batch);
    exchange.notSent(notSent!);
    expect(exchange.partition.sequenced).toEqual([late!.batch]);
    expect(exchange.partition.unsent).toEqual([notSent!.batch]);
  });

  test('an unsent batch that fails permanently keeps its sequence numbers if a later batch was already sent', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [refused, later] = exchange.drain();
    exchange.notSentForGood(refused!);
    expect(exchange.resolutions).toEqual(['refused']);
    expect(exchange.partition.sequenced).toEqual([refused!.batch, later!.batch]);
  });

  test('an unsent batch that follows a timed-out batch keeps its sequence numbers until the broker acknowledges the timed-out batch', () => {
    const exchange = new Exchange().open();
    const [late, second] = exchange.add(2);
    const [a, b] = exchange.drain();
    exchange.expire(late!);
    exchange.notSent(b!);
    expect(second).toMatchObject({ state: 'resolving', baseSequence: 4 });
    expect(exchange.partition.unsent).toEqual([]);
    exchange.stored(a!, 2n);
    expect(exchange.partition.unsent).toEqual([second]);
    expect(second!.baseSequence).toBe(-1);
    expect(exchange.partition).toMatchObject({ state: 'flowing', nextSequence: 4 });
  });

  test('an unsent batch that fails permanently keeps its sequence numbers while the outcome of an earlier timed-out batch is unknown', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [late, second] = exchange.drain();
    exchange.expire(late!.batch);
    exchange.notSentForGood(second!);
    expect(exchange.partition.sequenced).toEqual([late!.batch, second!.batch]);
    expect(exchange.resolutions).toEqual(['delivery-timeout']);
  });
});

describe('C5, C6: which batches of a partition may be sent', () => {
  test('when splitting a batch turns five in-flight batches into six, the producer holds back the sixth until the oldest is acknowledged', () => {
    const exchange = new Exchange().open();
    exchange.add(5);
    const [oldest, ...later] = exchange.drain();
    exchange.split(later.pop()!);
    for (const [index, attempt] of later.entries()) exchange.stored(attempt, BigInt(4 + 2 * index));
    exchange.stored(exchange.only(), 10n);
    expect(exchange.drain()).toEqual([]);
    exchange.stored(oldest!, 2n);
    expect(sequences(exchange.drain())).toEqual([11]);
  });

  test('the producer resends a batch rejected as out of order as soon as its direct predecessor is acknowledged, without waiting for older batches', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [, second, third] = exchange.drain();
    exchange.outOfOrder(third!);
    expect(exchange.drain()).toEqual([]);
    exchange.stored(second!, 4n);
    expect(sequences(exchange.drain())).toEqual([6]);
  });

  test('a batch rejected as out of order is resent once it is the partition’s oldest pending batch', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [first, second, third] = exchange.drain();
    exchange.retry(first!);
    exchange.stored(second!, 4n);
    exchange.outOfOrder(third!);
    exchange.outOfOrder(exchange.only());
    expect(exchange.acknowledged.at(-1)).toEqual([2, -1n]);
    expect(exchange.only().batch.baseSequence).toBe(6);
  });

  test('a batch rejected as out of order gets an ordinary retry if an earlier batch is still in flight', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [, second] = exchange.drain();
    exchange.outOfOrder(second!);
    expect(exchange.resolutions).toEqual([]);
    expect(second!.batch.state).toBe('retrying');
  });
});

describe('C9: after the broker acknowledges a later batch of the same partition', () => {
  test('the producer concludes that an earlier batch, still in flight, is stored too', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 4n);
    expect(first!.batch.knownStored).toBe(true);
  });

  test('the producer reports an earlier batch whose response was lost as stored, even if that batch times out before its retry is sent', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [lost, later] = exchange.drain();
    exchange.lose(lost!);
    const retry = exchange.only();
    exchange.stored(later!, 4n);
    exchange.notSent(retry);
    exchange.expire(lost!.batch);
    expect(exchange.acknowledged.at(-1)).toEqual([2, -1n]);
    expect(exchange.failed).toEqual([]);
  });

  test("an earlier batch that was never sent keeps deliveryStatus: 'not-stored'", () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.notSent(first!);
    exchange.stored(second!, 4n);
    expect(first!.batch.deliveryStatus).toBe('not-stored');
  });

  test("an earlier batch whose attempts were all rejected keeps deliveryStatus: 'not-stored'", () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.refuseForNow(first!);
    exchange.stored(second!, 4n);
    expect(first!.batch.deliveryStatus).toBe('not-stored');
  });

  test('without idempotence, the delivery status of an earlier batch remains unknown', () => {
    const exchange = new Exchange({ idempotence: false });
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 2n);
    expect(first!.batch.deliveryStatus).toBe('unknown');
  });

  test('the producer reports an earlier batch as stored at offset -1, even if that batch times out or its retry is rejected as out of order', () => {
    for (const end of ['forgotten', 'late'] as const) {
      const exchange = new Exchange().open();
      exchange.add(2);
      const [first, second] = exchange.drain();
      exchange.retry(first!);
      exchange.stored(second!, 4n);
      if (end === 'forgotten') exchange.outOfOrder(exchange.only());
      else exchange.expire(first!.batch);
      expect(exchange.acknowledged.at(-1)).toEqual([2, -1n]);
      expect(exchange.resolutions).toEqual([]);
      expect(exchange.partition.sequenced).toEqual([]);
      expect(exchange.forgotten).toContain(first!.batch);
    }
  });

  test('the producer neither bumps the epoch nor reports a second outcome for an earlier batch that has already timed out', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [late, second] = exchange.drain();
    exchange.expire(late!.batch);
    exchange.stored(second!, 4n);
    expect(exchange.partition.state).toBe('resolving');
    exchange.outOfOrder(late!);
    expect(exchange.partition.state).toBe('flowing');
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [4, 4n],
    ]);
    expect(exchange.bumps).toEqual([]);
  });
});

describe('C9: during sequence recovery (resending batches to learn which are stored)', () => {
  test('when the connection is lost, the producer restarts the resends from the oldest pending batch', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [failed, second, third] = exchange.drain();
    exchange.lose(failed!, second!, third!);
    exchange.expire(failed!.batch);
    exchange.outOfOrder(exchange.only());
    const lost = exchange.only();
    expect(lost.batch).toBe(third!.batch);
    exchange.lose(lost);
    expect(exchange.only().batch).toBe(second!.batch);
  });

  test('a batch with a retriable error waits for the recovery instead of an ordinary retry, even if the error came before the recovery began', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [first, second, third] = exchange.drain();
    exchange.retry(second!);
    expect(second!.batch.state).toBe('retrying');
    exchange.expire(first!.batch);
    exchange.retry(third!);
    expect([second!.batch.state, third!.batch.state]).toEqual(['resolving', 'resolving']);
    expect(exchange.resolutions).toEqual(['delivery-timeout']);
  });

  test('when a second batch times out, the producer starts no second recovery, and bumps the epoch only once', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.expire(first!.batch);
    exchange.expire(second!.batch);
    exchange.outOfOrder(first!);
    exchange.outOfOrder(second!);
    expect(exchange.resolutions).toEqual(['delivery-timeout']);
    expect(exchange.bumps).toMatchObject([{ trigger: 'delivery-timeout', renumbered: 0 }]);
  });

  test('when the recovery ends in an epoch bump, the producer clears a rejected batch’s sequence numbers, and treats the batch as never sent', () => {
    const exchange = new Exchange().open();
    const [batch] = exchange.add(1);
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toHaveLength(1);
    expect(batch).toMatchObject({ deliveryStatus: 'not-stored', state: 'ready', baseSequence: -1, wasSent: false });
  });
});

describe('C11: when a broker rejects a sequence number and the epoch is bumped', () => {
  const refusedInFull = (
    exchange: Exchange,
    trigger: 'out-of-order' | 'unknown-producer',
    logStartOffset = 0n,
  ): boolean => {
    exchange.add(1);
    for (let response = 0; response < 2; response++) exchange.outOfOrder(exchange.only(), trigger, logStartOffset);
    return exchange.bumps.at(-1)!.dataLossSuspected;
  };

  test('the producer reports suspected data loss only if the broker had acknowledged a batch in the epoch that is ending', () => {
    const exchange = new Exchange();
    expect(refusedInFull(exchange, 'out-of-order')).toBe(false);
    exchange.stored(exchange.only(), 0n);
    expect(refusedInFull(exchange, 'out-of-order')).toBe(true);
    for (let response = 0; response < 2; response++) exchange.outOfOrder(exchange.only());
    expect(exchange.bumps.map(({ dataLossSuspected }) => dataLossSuspected)).toEqual([false, true, false]);
  });

  test('the producer reports no suspected data loss if the rejected batch timed out between the rejection and the bump', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [oldest, second] = exchange.drain();
    exchange.outOfOrder(oldest!);
    exchange.expire(oldest!.batch);
    exchange.outOfOrder(second!);
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', renumbered: 1, dataLossSuspected: false }]);
  });

  test('the producer reports no suspected data loss if a batch had already timed out before the first rejection', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [oldest, late] = exchange.drain();
    exchange.expire(late!.batch);
    exchange.outOfOrder(oldest!);
    exchange.outOfOrder(late!);
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toMatchObject([{ trigger: 'delivery-timeout', renumbered: 1, dataLossSuspected: false }]);
  });

  test('the producer reports suspected data loss on UNKNOWN_PRODUCER_ID if the last acknowledged record should still be in the log', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 4n);
    exchange.stored(first!, 2n);
    expect(refusedInFull(exchange, 'unknown-producer', 5n)).toBe(true);
  });

  test('the producer reports no suspected data loss on UNKNOWN_PRODUCER_ID if the broker has never returned an offset', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), -1n);
    expect(refusedInFull(exchange, 'unknown-producer', 0n)).toBe(false);
  });

  test('the producer reports no suspected data loss on UNKNOWN_PRODUCER_ID once the broker may have expired the producer ID', () => {
    const before = new Exchange().open();
    before.nowMs = 499_999;
    expect(refusedInFull(before, 'unknown-producer')).toBe(true);
    const after = new Exchange().open();
    after.nowMs = 500_000;
    expect(refusedInFull(after, 'unknown-producer')).toBe(false);
  });
});

test('without idempotence, the producer drops a timed-out batch at once, and ignores a late response to that batch', () => {
  const exchange = new Exchange({ idempotence: false });
  exchange.add(1);
  const attempt = exchange.only();
  exchange.expire(attempt.batch);
  expect(exchange.partition.sequenced).toEqual([]);
  expect(exchange.forgotten).toEqual([attempt.batch]);
  exchange.outOfOrder(attempt);
  expect(exchange.partition.state).toBe('flowing');
});

describe('C9: log truncation, detected when a batch is acknowledged at an offset that was already used', () => {
  test('after truncation, the producer resends an earlier batch whose response was lost, instead of assuming that the batch is stored', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    exchange.add(3);
    const [lost, second, third] = exchange.drain();
    exchange.lose(lost!);
    exchange.stored(second!, 39n);
    expect(exchange.logTruncations).toBe(1);
    exchange.stored(third!, 41n);
    expect(exchange.logTruncations).toBe(1);
    expect(exchange.acknowledged).toEqual([
      [0, 84n],
      [4, 39n],
      [6, 41n],
    ]);
    expect(lost!.batch.knownStored).toBe(false);
    // That leader's response proves nothing about batches that it was not sent.
    const again = exchange.only();
    expect(again.batch).toBe(lost!.batch);
    exchange.outOfOrder(again);
    const requested = exchange.only();
    expect(requested.batch).toBe(lost!.batch);
    exchange.outOfOrder(requested);
    expect(exchange.acknowledged).toHaveLength(3);
  });

  test('C10: the producer detects truncation even when sequence numbers wrap around to 0', () => {
    const exchange = new Exchange();
    exchange.partition.nextSequence = 2_147_483_646;
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    exchange.add(1);
    const [next] = exchange.drain();
    expect(next!.batch.baseSequence).toBe(0);
    exchange.stored(next!, 39n);
    expect(exchange.logTruncations).toBe(1);
  });

  test('after truncation, the producer allows only one batch in flight, because the partition’s leader must have changed', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    expect(exchange.logTruncations).toBe(1);
    exchange.add(2);
    expect(exchange.drain()).toHaveLength(1);
  });

  test('the producer detects truncation even after an epoch bump has reset the sequence numbers', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    const [failed] = exchange.add(1);
    exchange.only();
    exchange.expire(failed!);
    exchange.lose(failed!.attempt!);
    expect(exchange.bumps).toMatchObject([{ dataLossSuspected: false }]);
    exchange.add(1);
    exchange.stored(exchange.only(), 12n);
    expect(exchange.logTruncations).toBe(1);
  });

  test('the producer reports the data loss only once, whether a sequence error or the reused offset reveals it first', () => {
    const refused = new Exchange();
    refused.add(1);
    refused.stored(refused.only(), 84n);
    refused.add(1);
    refused.outOfOrder(refused.only());
    refused.outOfOrder(refused.only());
    expect(refused.bumps).toMatchObject([{ dataLossSuspected: true }]);
    refused.stored(refused.only(), 12n);
    expect(refused.logTruncations).toBe(0);

    const truncated = new Exchange();
    truncated.add(1);
    truncated.stored(truncated.only(), 84n);
    truncated.add(2);
    const [lost, later] = truncated.drain();
    truncated.lose(lost!);
    truncated.stored(later!, 12n);
    expect(truncated.logTruncations).toBe(1);
    truncated.outOfOrder(truncated.only());
    truncated.outOfOrder(truncated.only());
    while (truncated.bumps.length === 0) truncated.outOfOrder(truncated.only());
    expect(truncated.bumps).toMatchObject([{ dataLossSuspected: false }]);
  });

  test('the producer detects truncation even if only one record was lost', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    // The first batch has the offsets 0 and 1.
    exchange.stored(exchange.only(), 1n);
    expect(exchange.logTruncations).toBe(1);
  });

  test('the producer reports no truncation when an earlier batch’s late response has a lower offset', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.lose(first!);
    exchange.stored(second!, 12n);
    exchange.stored(exchange.only(), 10n);
    expect(exchange.logTruncations).toBe(0);
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [4, 12n],
      [2, 10n],
    ]);
  });

  test('the producer reports no truncation when a recreated topic starts again at offset 0', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    exchange.partition.topicRecreated();
    exchange.add(2);
    const [first, ...others] = exchange.drain();
    expect(others).toEqual([]);
    exchange.stored(first!, 0n);
    expect(exchange.logTruncations).toBe(0);
  });

  test('the producer treats a recreated topic like a truncated log: it does not infer from an acknowledgement that earlier batches are stored', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.partition.topicRecreated();
    exchange.lose(first!);
    exchange.stored(second!, 0n);
    expect(first!.batch.knownStored).toBe(false);
  });
});

describe('C9: when a leader has lost the producer’s state and stores a later batch first', () => {
  test("the producer fails the overtaken batch with deliveryStatus: 'not-stored' to preserve the order, and delivers the remaining batches", () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [overtaken, stored, behind] = exchange.drain();
    exchange.outOfOrder(overtaken!);
    exchange.stored(stored!, 9n);
    exchange.outOfOrder(behind!);
    while (exchange.bumps.length === 0) exchange.outOfOrder(exchange.only());
    expect(exchange.overtaken).toEqual([2]);
    expect(overtaken!.batch.deliveryStatus).toBe('not-stored');
    expect(exchange.bumps).toMatchObject([{ renumbered: 1 }]);
    exchange.stored(exchange.only(), 11n);
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [4, 9n],
      [0, 11n],
    ]);
  });
});

describe('C9: a batch that was never sent', () => {
  test('when the broker acknowledges a later batch first, the producer fails the unsent batch instead of assuming that it is stored', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [unsent, later] = exchange.drain();
    exchange.stored(later!, 9n);
    exchange.notSent(unsent!);
    while (exchange.bumps.length === 0) exchange.outOfOrder(exchange.only());
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [4, 9n],
    ]);
    expect(exchange.overtaken).toEqual([2]);
  });
});

describe('C11: after OUT_OF_ORDER_SEQUENCE_NUMBER forces an epoch bump', () => {
  test('the producer reports no suspected data loss if the broker has not yet acknowledged any of its batches', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.outOfOrder(exchange.only(), 'out-of-order', -1n);
    exchange.outOfOrder(exchange.only(), 'out-of-order', -1n);
    expect(exchange.bumps).toMatchObject([{ dataLossSuspected: false }]);
  });

  test('the producer reports no suspected data loss if all acknowledged records are below the log start offset', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 2n);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 2n);
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', dataLossSuspected: false }]);
  });

  test('the producer reports suspected data loss if an acknowledged record is still at or above the log start offset', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 1n);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 1n);
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', dataLossSuspected: true }]);
  });

  test('the producer reports no suspected data loss if an unsent batch explains the gap in the sequence numbers', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [stored, unsent, behind] = exchange.drain();
    exchange.lose(stored!);
    exchange.outOfOrder(behind!);
    exchange.notSent(unsent!);
    // The leader restarted: it recognises only the last batch it has, by which the first probe is settled.
    exchange.carryOut(exchange.partition.leaderChanged(0));
    exchange.outOfOrder(exchange.only());
    exchange.stored(exchange.only(), 2n);
    exchange.outOfOrder(exchange.only());
    while (exchange.bumps.length === 0) exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', renumbered: 2, dataLossSuspected: false }]);
  });
});

describe('responses that only look like data loss', () => {
  test('with idempotence: false, the producer reports no log truncation when offsets are acknowledged out of order', () => {
    const exchange = new Exchange({ idempotence: false });
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 10n);
    exchange.stored(first!, 4n);
    expect(exchange.logTruncations).toBe(0);
  });

  test('the producer reports no suspected data loss after a sequence error in a new epoch in which no batch has been acknowledged yet', () => {
    const exchange = new Exchange().open();
    const [failed] = exchange.add(1);
    exchange.only();
    exchange.expire(failed!);
    exchange.lose(failed!.attempt!);
    expect(exchange.bumps).toHaveLength(1);
    exchange.add(1);
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toHaveLength(2);
    expect(exchange.bumps[1]).toMatchObject({ dataLossSuspected: false });
  });
});
