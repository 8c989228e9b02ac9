import { describe, expect, test } from 'vitest';
import { Exchange, sequences } from './exchange.testkit.ts';

describe('C8: unused sequence numbers', () => {
  test('are reclaimed from the newest batch back to the first that was sent', () => {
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

  test('are all reclaimed when no batch was sent', () => {
    const exchange = new Exchange().open();
    const batches = exchange.add(3);
    for (const attempt of exchange.drain()) exchange.notSent(attempt);
    expect(exchange.partition.unsent).toEqual(batches);
    expect(exchange.partition).toMatchObject({ nextSequence: 2, sequenced: [] });
  });

  test('stay with a batch whose first attempt is in flight', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [out, notSent] = exchange.drain();
    exchange.notSent(notSent!);
    expect(exchange.partition.sequenced).toEqual([out!.batch]);
    expect(exchange.partition.nextSequence).toBe(4);
  });

  test('are reclaimed when the newest was refused before it was sent, and nothing has to be resolved', () => {
    const exchange = new Exchange().open();
    const [batch] = exchange.add(1);
    exchange.notSentForGood(exchange.only());
    expect(exchange.partition).toMatchObject({ state: 'flowing', nextSequence: 2, sequenced: [] });
    expect(exchange.forgotten.at(-1)).toBe(batch);
    expect(exchange.resolutions).toEqual([]);
    exchange.add(2);
    expect(sequences(exchange.drain())).toEqual([2, 4]);
  });

  test('X3: are not reclaimed from a batch of a transaction whose callers were notified of its end', () => {
    const exchange = new Exchange({ transactionalId: 'billing' }).open();
    exchange.add(2);
    const [late, notSent] = exchange.drain();
    exchange.notSent(late!);
    exchange.expire(late!.batch);
    exchange.notSent(notSent!);
    expect(exchange.partition.sequenced).toEqual([late!.batch]);
    expect(exchange.partition.unsent).toEqual([notSent!.batch]);
  });

  test('are not reclaimed when a later batch was sent: the gap is resolved', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [refused, later] = exchange.drain();
    exchange.notSentForGood(refused!);
    expect(exchange.resolutions).toEqual(['refused']);
    expect(exchange.partition.sequenced).toEqual([refused!.batch, later!.batch]);
  });

  test('are not reclaimed while the partition is being resolved, and are when the same epoch continues', () => {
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

  test('stay with a batch that is refused permanently while the partition is being resolved', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [late, second] = exchange.drain();
    exchange.expire(late!.batch);
    exchange.notSentForGood(second!);
    expect(exchange.partition.sequenced).toEqual([late!.batch, second!.batch]);
    expect(exchange.resolutions).toEqual(['delivery-timeout']);
  });
});

describe('C5, C6: which batches may be sent', () => {
  test('after a split the sixth of a span waits until the oldest is settled', () => {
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

  test('a batch refused as out of order is resent when its predecessor is stored, whether or not the oldest is in flight', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [, second, third] = exchange.drain();
    exchange.outOfOrder(third!);
    expect(exchange.drain()).toEqual([]);
    exchange.stored(second!, 4n);
    expect(sequences(exchange.drain())).toEqual([6]);
  });

  test('a batch refused as out of order is resent when it has become the oldest', () => {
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

  test('out of order behind another batch starts no resolution', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [, second] = exchange.drain();
    exchange.outOfOrder(second!);
    expect(exchange.resolutions).toEqual([]);
    expect(second!.batch.state).toBe('retrying');
  });
});

describe('C9: what an acknowledged batch proves of the earlier ones', () => {
  test('those that are or were in flight are stored', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 4n);
    expect(first!.batch.knownStored).toBe(true);
  });

  test('and that stays so when a retry is not sent', () => {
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

  test('nothing of one that was never sent', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.notSent(first!);
    exchange.stored(second!, 4n);
    expect(first!.batch.deliveryStatus).toBe('not-stored');
  });

  test('nothing of one whose attempts were all refused', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.refuseForNow(first!);
    exchange.stored(second!, 4n);
    expect(first!.batch.deliveryStatus).toBe('not-stored');
  });

  test('nothing without idempotence', () => {
    const exchange = new Exchange({ idempotence: false });
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 2n);
    expect(first!.batch.deliveryStatus).toBe('unknown');
  });

  test('one that is known to be stored needs no resolution, whether the broker has forgotten it or its time is up', () => {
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

  test('a failed one whose response still comes is not settled again, and the partition continues', () => {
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

describe('C9: while a partition is being resolved', () => {
  test('a probe whose connection ends restarts the round: the next broker to respond may know less than the one that refused', () => {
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

  test('batches that waited for a retry, and those that come back, are resolving', () => {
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

  test('a second failure is part of it', () => {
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

  test('what starts again in the next epoch is treated as never sent', () => {
    const exchange = new Exchange().open();
    const [batch] = exchange.add(1);
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toHaveLength(1);
    expect(batch).toMatchObject({ deliveryStatus: 'not-stored', state: 'ready', baseSequence: -1, wasSent: false });
  });
});

describe('C11: a broker is suspected of having lost what it acknowledged', () => {
  const refusedInFull = (
    exchange: Exchange,
    trigger: 'out-of-order' | 'unknown-producer',
    logStartOffset = 0n,
  ): boolean => {
    exchange.add(1);
    for (let response = 0; response < 2; response++) exchange.outOfOrder(exchange.only(), trigger, logStartOffset);
    return exchange.bumps.at(-1)!.dataLossSuspected;
  };

  test('not when it acknowledged nothing in this epoch', () => {
    const exchange = new Exchange();
    expect(refusedInFull(exchange, 'out-of-order')).toBe(false);
    exchange.stored(exchange.only(), 0n);
    expect(refusedInFull(exchange, 'out-of-order')).toBe(true);
    for (let response = 0; response < 2; response++) exchange.outOfOrder(exchange.only());
    expect(exchange.bumps.map(({ dataLossSuspected }) => dataLossSuspected)).toEqual([false, true, false]);
  });

  test('not when the oldest failed meanwhile, so that its own delivery status is open', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [oldest, second] = exchange.drain();
    exchange.outOfOrder(oldest!);
    exchange.expire(oldest!.batch);
    exchange.outOfOrder(second!);
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', renumbered: 1, dataLossSuspected: false }]);
  });

  test('not by a resolution that began with a delivery timeout: only by the responses that the rule names', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [oldest, late] = exchange.drain();
    exchange.expire(late!.batch);
    exchange.outOfOrder(oldest!);
    exchange.outOfOrder(late!);
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toMatchObject([{ trigger: 'delivery-timeout', renumbered: 1, dataLossSuspected: false }]);
  });

  test('when it knows nothing of the producer although the last acknowledged record is still in its log', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 4n);
    exchange.stored(first!, 2n);
    expect(refusedInFull(exchange, 'unknown-producer', 5n)).toBe(true);
  });

  test('not when it never returned an offset', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), -1n);
    expect(refusedInFull(exchange, 'unknown-producer', 0n)).toBe(false);
  });

  test('not from the moment on at which it may have forgotten the producer', () => {
    const before = new Exchange().open();
    before.nowMs = 499_999;
    expect(refusedInFull(before, 'unknown-producer')).toBe(true);
    const after = new Exchange().open();
    after.nowMs = 500_000;
    expect(refusedInFull(after, 'unknown-producer')).toBe(false);
  });
});

test('without idempotence a failed batch is forgotten at once, and its late response changes nothing', () => {
  const exchange = new Exchange({ idempotence: false });
  exchange.add(1);
  const attempt = exchange.only();
  exchange.expire(attempt.batch);
  expect(exchange.partition.sequenced).toEqual([]);
  expect(exchange.forgotten).toEqual([attempt.batch]);
  exchange.outOfOrder(attempt);
  expect(exchange.partition.state).toBe('flowing');
});

describe('C9: a truncated log', () => {
  test('an offset that is not above one acknowledged earlier proves nothing about the batches before it', () => {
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

  test('C10: it shows where sequences begin again at 0, too', () => {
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

  test('the gate closes: the leader is another than the one that opened it', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    exchange.add(1);
    exchange.stored(exchange.only(), 84n);
    expect(exchange.logTruncations).toBe(1);
    exchange.add(2);
    expect(exchange.drain()).toHaveLength(1);
  });

  test('it shows after a bump too, when sequences begin again', () => {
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

  test('one loss is reported once: neither again after the bump that reported it, nor by a bump after the offset', () => {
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

  test('a log that was truncated by a single record is reported, too', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    // The first batch has the offsets 0 and 1.
    exchange.stored(exchange.only(), 1n);
    expect(exchange.logTruncations).toBe(1);
  });

  test('a late response for an earlier batch has a lower offset, which indicates no loss', () => {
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

  test('a recreated topic begins at offset 0, which indicates no loss', () => {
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

  test('a batch in flight when the topic was recreated is settled by its own response', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.partition.topicRecreated();
    exchange.lose(first!);
    exchange.stored(second!, 0n);
    expect(first!.batch.knownStored).toBe(false);
  });
});

describe('C9: a leader that forgot the producer takes a later batch first', () => {
  test('the earlier one fails instead of being acknowledged behind it, and what follows continues', () => {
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
  test('is not stored, though a later one is, whose response arrived first', () => {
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

describe('C11: no loss is suspected', () => {
  test('by a producer to which nothing was acknowledged yet, whatever the broker says of its log', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.outOfOrder(exchange.only(), 'out-of-order', -1n);
    exchange.outOfOrder(exchange.only(), 'out-of-order', -1n);
    expect(exchange.bumps).toMatchObject([{ dataLossSuspected: false }]);
  });

  test('when what was acknowledged was deleted: a broker that restarted then remembers an older batch as the last one', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 2n);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 2n);
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', dataLossSuspected: false }]);
  });

  test('while one of the acknowledged records is still there, it is', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 1n);
    exchange.outOfOrder(exchange.only(), 'out-of-order', 1n);
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', dataLossSuspected: true }]);
  });

  test('when an unsent batch is the gap before those that were refused', () => {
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

describe('what is no sign of a loss', () => {
  test('offsets in any order, without idempotence', () => {
    const exchange = new Exchange({ idempotence: false });
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.stored(second!, 10n);
    exchange.stored(first!, 4n);
    expect(exchange.logTruncations).toBe(0);
  });

  test('a refusal in an epoch in which nothing was acknowledged yet', () => {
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
