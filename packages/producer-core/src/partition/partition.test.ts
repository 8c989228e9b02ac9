import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { ProduceAttempt, ProducerBatch } from './batch.ts';
import { Exchange, sequences } from './exchange.testkit.ts';
import { lastEpoch } from './partition.ts';

describe('sequence numbers', () => {
  test('C2: a batch gets its sequence numbers when it is sent, in send order', () => {
    const exchange = new Exchange().open();
    const [first, second] = exchange.add(2);
    expect(first!.baseSequence).toBe(-1);
    exchange.drain();
    expect([first!.baseSequence, second!.baseSequence]).toEqual([2, 4]);
  });

  test('C3, C4: retried batches keep their sequence numbers and are sent in sequence order, before new ones', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [a, b, c] = exchange.drain();
    exchange.add(1);
    exchange.lose(c!, a!, b!);
    expect(sequences(exchange.drain())).toEqual([2, 4, 6, 8]);
  });

  test('C10: sequence numbers wrap after 2^31-1', () => {
    const exchange = new Exchange().open();
    exchange.partition.nextSequence = 2_147_483_647;
    const [first, second] = exchange.add(2);
    exchange.drain();
    expect([first!.baseSequence, second!.baseSequence]).toEqual([2_147_483_647, 1]);
  });

  test('C10, P10: when the epoch is too high to be bumped, the producer waits for a new producer ID before sending to the partition again', () => {
    const exchange = new Exchange({ epoch: lastEpoch });
    exchange.add(2);
    const attempt = exchange.only();
    exchange.expire(attempt.batch);
    exchange.lose(attempt);
    expect(exchange.identityRequests).toBe(1);
    expect(exchange.drain()).toEqual([]);
    exchange.partition.takeIdentity({ producerId: 8n, epoch: 0 });
    expect(exchange.only().batch).toMatchObject({ producerId: 8n, epoch: 0, baseSequence: 0 });
  });
});

describe('a partition’s batches in flight', () => {
  test('C5: when more than five batches are ready, the producer sends only the first five', () => {
    const exchange = new Exchange().open();
    exchange.add(7);
    expect(sequences(exchange.drain())).toEqual([2, 4, 6, 8, 10]);
  });

  test('C5: batches acknowledged ahead of the oldest still count towards the limit of five until the oldest is acknowledged', () => {
    const exchange = new Exchange().open();
    exchange.add(8);
    const [oldest, ...later] = exchange.drain();
    for (const [index, attempt] of later.entries()) exchange.stored(attempt, BigInt(4 + 2 * index));
    expect(exchange.drain()).toEqual([]);
    exchange.stored(oldest!, 2n);
    expect(sequences(exchange.drain())).toEqual([12, 14, 16]);
  });

  test('C6: when the oldest batch needs a retry, it is resent before any later batch', () => {
    const exchange = new Exchange().open();
    exchange.add(4);
    const [oldest, second, third, fourth] = exchange.drain();
    exchange.retry(oldest!);
    exchange.retry(second!);
    exchange.stored(fourth!, 8n);
    exchange.add(2);
    expect(third!.batch.attempt).not.toBeNull();
    const [again] = exchange.drain();
    expect(again!.batch.baseSequence).toBe(2);
  });

  test('C7: only one batch is in flight until the leader has acknowledged a batch', () => {
    const exchange = new Exchange();
    exchange.add(4);
    const first = exchange.only();
    exchange.stored(first, 0n);
    expect(exchange.drain()).toHaveLength(3);
  });

  test('C7: a leader change limits the partition to one batch in flight again', () => {
    const exchange = new Exchange().open();
    exchange.carryOut(exchange.partition.leaderChanged(exchange.nowMs));
    expect(exchange.partition.gateIsOpen(exchange.leaderId, exchange.nowMs)).toBe(false);
  });

  test('C7, P20: after a partition has been idle for one second, the producer sends one batch and awaits the acknowledgement before sending more', () => {
    const exchange = new Exchange().open();
    expect(exchange.partition.gateIsOpen(exchange.leaderId, 999)).toBe(true);
    exchange.nowMs = 1_000;
    exchange.add(3);
    const first = exchange.only();
    exchange.stored(first, 2n);
    expect(exchange.drain()).toHaveLength(2);
  });

  test('C7, C19: once the broker may have expired the producer ID, the producer goes back to one batch in flight at a time', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const first = exchange.only();
    exchange.partition.attemptEnded(first, true);
    exchange.carryOut(exchange.partition.stored(first, 0n, 0, 100));
    expect(exchange.partition.gateIsOpen(exchange.leaderId, 99)).toBe(true);
    expect(exchange.partition.gateIsOpen(exchange.leaderId, 100)).toBe(false);
  });

  test('C8: the producer reuses the sequence numbers of a batch that the transport could not send', () => {
    const exchange = new Exchange();
    exchange.add(1);
    exchange.notSent(exchange.only());
    expect(exchange.partition.nextSequence).toBe(0);
    expect(exchange.partition.unsent).toHaveLength(1);
    expect(exchange.only().batch.baseSequence).toBe(0);
  });
});

describe('produce responses', () => {
  test('P9: the producer retries a batch to learn its offset, even though a later batch’s acknowledgement has proved it stored', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.partition.attemptEnded(first!, true);
    first!.batch.inDoubtAttempts++;
    exchange.carryOut(exchange.partition.retriable(first!.batch, 0));
    exchange.stored(second!, 4n);
    expect(first!.batch.deliveryStatus).toBe('stored');
    exchange.stored(exchange.only(), 2n);
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [4, 4n],
      [2, 2n],
    ]);
  });

  test('P8: when the retry of a batch known to be stored is rejected as out of order, the producer reports success with offset -1', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.retry(first!);
    exchange.stored(second!, 4n);
    exchange.outOfOrder(exchange.only());
    expect(exchange.acknowledged.at(-1)).toEqual([2, -1n]);
    expect(exchange.bumps).toEqual([]);
  });

  test('P3: when a batch is rejected as out of order because its predecessor failed, the producer resends both in order, without an epoch bump', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.outOfOrder(second!);
    expect(exchange.drain()).toEqual([]);
    exchange.retry(first!);
    const again = exchange.only();
    expect(again.batch.baseSequence).toBe(2);
    exchange.stored(again, 2n);
    expect(exchange.only().batch.baseSequence).toBe(4);
    expect(exchange.bumps).toEqual([]);
  });

  test('C12: when a response arrives for a request that the producer already counts as lost, the producer ignores it', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const attempt = exchange.only();
    exchange.lose(attempt);
    expect(exchange.partition.attemptEnded(attempt, true)).toBe(false);
    expect(exchange.partition.outstanding).toBe(0);
  });
});

describe('C9: learning which batches are stored before bumping the epoch', () => {
  test('after one batch times out, the producer resends the later batches unchanged, and bumps the epoch only once the broker has rejected them all', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const [oldest, second, third] = exchange.drain();
    exchange.expire(oldest!.batch);
    exchange.retry(oldest!);
    exchange.outOfOrder(second!);
    expect(exchange.drain()).toEqual([]);
    exchange.outOfOrder(third!);
    const firstProbe = exchange.only();
    expect(firstProbe.batch).toMatchObject({ epoch: 0, baseSequence: 4 });
    exchange.outOfOrder(firstProbe);
    const secondProbe = exchange.only();
    expect(secondProbe.batch).toMatchObject({ epoch: 0, baseSequence: 6 });
    expect(exchange.bumps).toEqual([]);
    exchange.outOfOrder(secondProbe);
    expect(exchange.bumps).toMatchObject([{ trigger: 'delivery-timeout', renumbered: 2, dataLossSuspected: false }]);
    expect(exchange.only().batch).toMatchObject({ epoch: 1, baseSequence: 0 });
  });

  test('the producer resends even a timed-out batch if it follows all pending batches, since a restarted leader may remember only the newest batch', () => {
    const exchange = new Exchange().open();
    exchange.add(3);
    const attempts = exchange.drain();
    for (const attempt of attempts) {
      exchange.partition.attemptEnded(attempt, true);
      attempt.batch.inDoubtAttempts++;
    }
    exchange.expire(attempts[2]!.batch);
    for (const attempt of attempts.slice(0, 2)) exchange.carryOut(exchange.partition.retriable(attempt.batch, 0));
    for (const expected of [2, 4]) {
      const probe = exchange.only();
      expect(probe.batch.baseSequence).toBe(expected);
      exchange.outOfOrder(probe);
    }
    const last = exchange.only();
    expect(last.batch.baseSequence).toBe(6);
    exchange.stored(last, 6n);
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [2, -1n],
      [4, -1n],
    ]);
    expect(exchange.bumps).toEqual([]);
    expect(exchange.forgotten.map(({ baseSequence }) => baseSequence)).toEqual([0, 2, 4, 6]);
  });

  test('the producer does not resend a timed-out batch that precedes a pending batch, since that could store records already reported as failed', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [failed, waiting] = exchange.drain();
    exchange.outOfOrder(waiting!);
    exchange.expire(failed!.batch);
    exchange.retry(failed!);
    const probe = exchange.only();
    expect(probe.batch.baseSequence).toBe(4);
    exchange.outOfOrder(probe);
    expect(exchange.bumps).toMatchObject([{ renumbered: 1 }]);
    expect(exchange.forgotten.at(-1)).toBe(failed!.batch);
  });

  test('when a partition’s only batch times out, the producer bumps the epoch at once, without resending the batch', () => {
    const exchange = new Exchange();
    exchange.add(1);
    const attempt = exchange.only();
    exchange.lose(attempt);
    exchange.expire(attempt.batch);
    expect(exchange.drain()).toEqual([]);
    expect(exchange.bumps).toMatchObject([{ renumbered: 0 }]);
  });

  test('P23: when a new leader rejects the older resent batches as out of order but acknowledges the newest, the producer reports them all as stored', () => {
    const exchange = new Exchange().open();
    exchange.add(5);
    exchange.lose(...exchange.drain());
    exchange.carryOut(exchange.partition.leaderChanged(0));
    // The first request is the retry that reveals the error. The others are the resends of sequence recovery.
    for (const expected of [2, 2, 4, 6, 8]) {
      const probe = exchange.only();
      expect(probe.batch.baseSequence).toBe(expected);
      exchange.outOfOrder(probe);
    }
    const last = exchange.only();
    exchange.stored(last, 10n);
    expect(exchange.acknowledged).toEqual([
      [0, 0n],
      [10, 10n],
      [2, -1n],
      [4, -1n],
      [6, -1n],
      [8, -1n],
    ]);
    expect(exchange.bumps).toEqual([]);
    expect(exchange.partition.state).toBe('flowing');
  });

  test('P4, P5: the producer resends a batch whose response was lost with its original sequence numbers, and reports the offset that the broker returns', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [stored, late] = exchange.drain();
    exchange.lose(stored!, late!);
    exchange.expire(late!.batch);
    const probe = exchange.only();
    expect(probe.batch).toMatchObject({ epoch: 0, baseSequence: 2 });
    exchange.stored(probe, 2n);
    expect(exchange.acknowledged.at(-1)).toEqual([2, 2n]);
    expect(exchange.bumps).toMatchObject([{ renumbered: 0 }]);
  });

  test("a batch whose unanswered request may still reach the broker fails with deliveryStatus: 'unknown', and is not resent in the new epoch", () => {
    const exchange = new Exchange().open();
    const [oldest, lost, refused] = exchange.add(3);
    const attempts = exchange.drain();
    exchange.lose(attempts[1]!);
    exchange.outOfOrder(attempts[2]!);
    exchange.expire(oldest!);
    exchange.refuseForNow(attempts[0]!);
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.givenUp).toEqual([4]);
    expect(lost).toMatchObject({ state: 'settled', deliveryStatus: 'unknown' });
    expect(exchange.bumps).toMatchObject([{ renumbered: 1 }]);
    expect(exchange.only().batch).toBe(refused);
    expect(refused).toMatchObject({ epoch: 1, baseSequence: 0 });
  });

  test("a rejected batch that a former leader may have stored fails with deliveryStatus: 'unknown', and is not resent in the new epoch", () => {
    const exchange = new Exchange().open();
    const [batch] = exchange.add(1);
    exchange.retry(exchange.only());
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.givenUp).toEqual([2]);
    expect(batch!.deliveryStatus).toBe('unknown');
    expect(exchange.bumps).toMatchObject([{ renumbered: 0, dataLossSuspected: true }]);
  });

  test('the producer fails a rejected batch if one of its resends went unanswered, since that resend may still reach the broker', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only());
    exchange.lose(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.givenUp).toEqual([2]);
  });

  test('after a leader change, the resends start again from the oldest batch', () => {
    const exchange = new Exchange().open();
    exchange.add(2);
    const [first, second] = exchange.drain();
    exchange.outOfOrder(first!);
    exchange.outOfOrder(second!);
    exchange.outOfOrder(exchange.only());
    exchange.carryOut(exchange.partition.leaderChanged(0));
    expect(exchange.only().batch.baseSequence).toBe(2);
  });

  test('a timed-out batch that turns out to be stored causes no epoch bump', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    const attempt = exchange.only();
    exchange.expire(attempt.batch);
    exchange.stored(attempt, 2n);
    expect(exchange.bumps).toEqual([]);
    exchange.add(1);
    expect(exchange.only().batch).toMatchObject({ epoch: 0, baseSequence: 4 });
  });

  test('C11: the producer suspects data loss when the batch directly after an acknowledged batch is rejected twice as out of order', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only());
    exchange.outOfOrder(exchange.only());
    expect(exchange.bumps).toMatchObject([{ trigger: 'out-of-order', dataLossSuspected: true }]);
  });

  test('C11: when the broker rejects a batch as out of order and its resend as too large, the producer suspects no data loss', () => {
    const exchange = new Exchange().open();
    exchange.add(1);
    exchange.outOfOrder(exchange.only());
    const probe = exchange.only();
    exchange.partition.attemptEnded(probe, true);
    exchange.carryOut(exchange.partition.refusedWhileResolving(probe.batch, exchange.nowMs));
    expect(exchange.bumps).toMatchObject([{ renumbered: 1, dataLossSuspected: false }]);
  });

  test('C11: the producer suspects data loss on UNKNOWN_PRODUCER_ID, unless log retention or a long idle period explains the error', () => {
    const gone = new Exchange().open();
    gone.add(1);
    gone.outOfOrder(gone.only(), 'unknown-producer', 2n);
    gone.outOfOrder(gone.only(), 'unknown-producer', 2n);
    expect(gone.bumps).toMatchObject([{ trigger: 'unknown-producer', dataLossSuspected: false }]);

    const idle = new Exchange().open();
    idle.nowMs = 2_000_000;
    idle.add(1);
    idle.outOfOrder(idle.only(), 'unknown-producer');
    idle.outOfOrder(idle.only(), 'unknown-producer');
    expect(idle.bumps).toMatchObject([{ dataLossSuspected: false }]);

    const lost = new Exchange().open();
    lost.add(1);
    lost.outOfOrder(lost.only(), 'unknown-producer');
    lost.outOfOrder(lost.only(), 'unknown-producer');
    expect(lost.bumps).toMatchObject([{ dataLossSuspected: true }]);
  });
});

test('with idempotence: false, the producer sends five batches at once without sequence numbers, and does not bump the epoch when one times out', () => {
  const exchange = new Exchange({ idempotence: false });
  exchange.add(6);
  const attempts = exchange.drain();
  expect(sequences(attempts)).toEqual([-1, -1, -1, -1, -1]);
  exchange.expire(attempts[0]!.batch);
  expect(exchange.partition.state).toBe('flowing');
  expect(exchange.bumps).toEqual([]);
});

test('an illegal state transition of a partition or batch throws an error that names both states', () => {
  const exchange = new Exchange();
  expect(() => exchange.partition.takeIdentity({ producerId: 1n, epoch: 0 })).toThrow(
    "can't go from flowing to flowing",
  );
  const [batch] = exchange.add(1);
  expect(() => batch!.moveTo('retrying')).toThrow("can't go from ready to retrying");
});

type Step = 'add' | 'drain' | 'store' | 'refuse' | 'lose' | 'not-sent' | 'retry' | 'expire' | 'new-leader';

test('for any series of responses, a partition’s sequence numbers have no gaps, at most five batches are in flight, and no batch times out twice', async () => {
  const step = fc.record({
    what: fc.constantFrom<Step>(
      'add',
      'add',
      'drain',
      'drain',
      'store',
      'store',
      'refuse',
      'lose',
      'not-sent',
      'retry',
      'expire',
      'new-leader',
    ),
    which: fc.nat(4),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const exchange = new Exchange();
      const reported = new Set<ProducerBatch>();
      let offset = 0n;
      const outstanding = (which: number): ProduceAttempt | undefined => {
        const attempts = exchange.partition.sequenced.flatMap(({ attempt }) => (attempt === null ? [] : [attempt]));
        return attempts[which % Math.max(1, attempts.length)];
      };
      for (const { what, which } of steps) {
        const attempt = outstanding(which);
        if (what === 'add') exchange.add(1);
        else if (what === 'drain') exchange.drain();
        else if (what === 'new-leader') exchange.carryOut(exchange.partition.leaderChanged(exchange.nowMs));
        else if (what === 'expire') {
          const batch = exchange.partition.sequenced.find(
            ({ state, knownStored }) => state !== 'settled' && !knownStored,
          );
          if (batch !== undefined) {
            expect(reported.has(batch)).toBe(false);
            reported.add(batch);
            exchange.expire(batch);
          }
        } else if (attempt !== undefined) {
          if (what === 'store') {
            offset += 2n;
            exchange.stored(attempt, offset);
          } else if (what === 'refuse') exchange.outOfOrder(attempt);
          else if (what === 'lose') exchange.lose(attempt);
          else if (what === 'not-sent' && !attempt.batch.wasSent) exchange.notSent(attempt);
          else if (what === 'retry') exchange.retry(attempt);
        }
        const { sequenced } = exchange.partition;
        expect(sequenced.length).toBeLessThanOrEqual(5);
        expect(exchange.partition.outstanding).toBe(sequenced.filter((batch) => batch.attempt !== null).length);
        for (let index = 1; index < sequenced.length; index++) {
          expect(sequenced[index]!.baseSequence).toBe(sequenced[index - 1]!.baseSequence + 2);
          expect(sequenced[index]!.epoch).toBe(sequenced[0]!.epoch);
        }
        if (sequenced.length > 0) expect(exchange.partition.nextSequence).toBe(sequenced.at(-1)!.baseSequence + 2);
        for (const batch of exchange.partition.unsent) expect(batch.baseSequence).toBe(-1);
      }
    }),
    { numRuns: 2_000 },
  );
});
